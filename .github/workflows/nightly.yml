name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  thorough:
    strategy:
      fail-fast: false
      matrix:
        # The stages of one job share a build.
        stages:
          - builds outside macos
          - mistakes noticed deviates
          - benchmarks upgrade procedures changes
          - released programs scenarios
          - long generated
          - samples
          - overflows
    runs-on: ubuntu-latest
    # `.ci/thorough` installs Debian's packages.
    container: rust:1.95-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          # `.ci/released` builds an earlier commit.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - run: apt-get update && apt-get install --yes --no-install-recommends python3-venv
      - name: Draw a seed for the property tests
        run: echo "PROPTEST_RNG_SEED=$(shuf -i 1-4000000000 -n 1)" | tee -a "$GITHUB_ENV"
      - run: .ci/thorough ${{ matrix.stages }}
