# The full tier. Its fresh seeds normally derive from the commit; here they derive from the run, so
# that a night without a new commit still explores new ones.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The first simulator seed, to repeat an earlier run
        required: false

permissions:
  contents: read

jobs:
  full:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container:
      image: debian:bookworm
      # The tests create network namespaces and mounts, trace system calls, and need an init that
      # reaps orphaned processes.
      options: --privileged --init --shm-size 2g
    steps:
      - name: Install git, without which the checkout has no history
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates curl
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build the earlier releases
          persist-credentials: false
      - uses: actions/cache@v4
        with:
          path: ~/.cache
          key: full-${{ github.run_id }}
          restore-keys: full-
      - name: Install micromamba, with which tests/lib/deps installs what Debian lacks
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/setup-go@v6
        with:
          go-version-file: tests/clients/go/go.mod
          cache: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - name: Install Maven
        env:
          VERSION: 3.10.3
        run: |
          curl -fsS "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$VERSION/apache-maven-$VERSION-bin.tar.gz" |
            tar -xz -C /opt
          echo "/opt/apache-maven-$VERSION/bin" >> "$GITHUB_PATH"
      - name: Run the full tier
        env:
          # The zeros keep the seeds of two runs apart.
          TESTS_SEED: ${{ inputs.seed || format('{0}0000', github.run_id) }}
        run: |
          echo "TESTS_SEED=$TESTS_SEED" | tee -a "$GITHUB_STEP_SUMMARY"
          .ci/run --full
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: |
            build/*.log
            build/parts/*.log
            build/storms

  kubernetes:
    runs-on: ubuntu-24.04 # has Docker, kind and kubectl
    timeout-minutes: 180
    env:
      TESTS_KUBERNETES_CONFIG: ${{ github.workspace }}/build/kubeconfig
      TESTS_KUBERNETES_CONTEXT: kind-flotilla
      TESTS_KUBERNETES_IMAGE: flotilla:nightly
      TESTS_KUBERNETES_PREVIOUS_IMAGE: flotilla:previous
      TESTS_KUBERNETES_KILL_NODE: docker kill "$1"
      TESTS_KUBERNETES_BOOT_NODE: docker start "$1"
      TESTS_WORK: /tmp/flotilla-tests
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Install micromamba, with which tests/lib/deps installs what Debian lacks
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Build the images of this commit and of the previous release
        run: |
          docker build --tag flotilla:nightly --build-arg COMMIT="$GITHUB_SHA" .
          git archive fcaa5580 | docker build --tag flotilla:previous -
      - name: Use the image's flotilla command, because the sources build only on Debian
        run: |
          mkdir -p build/release/bin "$TESTS_WORK"
          cat > build/release/bin/flotilla <<'END'
          #!/bin/sh
          exec docker run --rm --user "$(id -u)" --volume "$PWD:$PWD" --workdir "$PWD" flotilla:nightly flotilla "$@"
          END
          chmod +x build/release/bin/flotilla
          tests/lib/deps --only python helm
      - name: Start a cluster with three workers
        run: |
          kind create cluster --name flotilla --kubeconfig "$TESTS_KUBERNETES_CONFIG" --wait 5m --config - <<'END'
          apiVersion: kind.x-k8s.io/v1alpha4
          kind: Cluster
          nodes: [{role: control-plane}, {role: worker}, {role: worker}, {role: worker}]
          END
          kind load docker-image --name flotilla flotilla:nightly flotilla:previous
      - name: Let CoreDNS cache the cluster's own names, which kubeadm turns off
        env:
          KUBECONFIG: ${{ env.TESTS_KUBERNETES_CONFIG }}
        run: |
          kubectl --namespace kube-system get configmap coredns --output yaml |
            sed -E '/^ *disable (success|denial) /d' > "$RUNNER_TEMP/coredns.yaml"
          grep 'cache 30' "$RUNNER_TEMP/coredns.yaml"
          kubectl replace --filename "$RUNNER_TEMP/coredns.yaml"
          kubectl --namespace kube-system rollout restart deployment coredns
          kubectl --namespace kube-system rollout status deployment coredns --timeout 5m
      - run: tests/parts/65-kubernetes
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: kubernetes-logs
          path: /tmp/flotilla-tests/**/pods.log
