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
          apt-get install -y --no-install-recommends git ca-certificates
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
      - name: Install micromamba, with which the tests install SeaweedFS
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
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
