# Builds the packages, image and chart for a tag such as v0.3.0, and keeps them as artifacts of the run.
# It publishes nothing.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  version:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Check that the tag names the version of the sources
        run: |
          version=$(sed -n 's/^#define FLOTILLA_VERSION *"\(.*\)"/\1/p' common/base/version.h)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but common/base/version.h has $version."
            exit 1
          fi

  packages:
    needs: version
    strategy:
      matrix:
        debian: [bookworm, trixie] # a .deb runs on the release that built it
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: debian:${{ matrix.debian }}
    steps:
      - name: Install git, from which the build takes the commit
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install micromamba, with which tests/lib/deps installs what Debian lacks
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Build the Debian package
        run: |
          tests/lib/deps --packages
          . tests/lib/toolchain
          cmake --preset release -DFLOTILLA_TESTS=OFF
          cmake --build --preset release
          cpack --preset release -G DEB
      - name: Build the tarball, which must run on glibc 2.34
        if: matrix.debian == 'bookworm'
        run: configs/package/build-tarball
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.debian }}
          path: |
            build/release/packages/*.deb
            build/release/packages/*.tar.gz
          if-no-files-found: error

  image:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Run the unit tests on the image's build, and build the image
        run: |
          image=flotilla:${GITHUB_REF_NAME#v}
          docker build --tag flotilla-unit-tests --target unit-tests --build-arg COMMIT="$(git rev-parse HEAD)" .
          docker run --rm flotilla-unit-tests
          docker build --tag "$image" --build-arg COMMIT="$(git rev-parse HEAD)" .
          docker run --rm "$image" flotilla --version
          docker save --output "$RUNNER_TEMP/flotilla-image.tar" "$image"
      - uses: actions/upload-artifact@v4
        with:
          name: image
          path: ${{ runner.temp }}/flotilla-image.tar
          if-no-files-found: error

  chart:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install micromamba, with which tests/lib/deps installs what Debian lacks
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Package the Helm chart, which must have the tag's version
        run: |
          tests/lib/deps --only helm
          PATH=$HOME/.cache/flotilla-helm/bin:$PATH
          helm lint --strict --kube-version 1.31.0 configs/helm/flotilla
          helm package configs/helm/flotilla --destination "$RUNNER_TEMP/chart"
          ls "$RUNNER_TEMP/chart/flotilla-${GITHUB_REF_NAME#v}.tgz"
      - uses: actions/upload-artifact@v4
        with:
          name: chart
          path: ${{ runner.temp }}/chart/*.tgz
          if-no-files-found: error
