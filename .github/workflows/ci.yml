# The default tier with linters and sanitizers, on both supported Debian releases.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        debian: [bookworm, trixie]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:${{ matrix.debian }}
      # The tests create network namespaces and mounts, and need an init that reaps orphaned processes.
      options: --privileged --init --shm-size 2g
    steps:
      - name: Install git, without which the checkout has no history
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build the earlier releases
          persist-credentials: false
      - uses: actions/cache@v4
        with:
          path: ~/.cache
          key: test-${{ matrix.debian }}-${{ github.sha }}
          restore-keys: test-${{ matrix.debian }}-
      - name: Install micromamba, with which tests/lib/deps installs what Debian lacks
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.debian }}
          path: |
            build/*.log
            build/parts/*.log
