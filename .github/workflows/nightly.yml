name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    name: ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        target: [fuzz, chaos, soak, overload-test, silence-test, long-calls-test, upgrade-test, race, kubernetes-howto-test, chart-upgrade-test, mcp-test, agents-test, vuln]
    runs-on: ubuntu-latest
    timeout-minutes: 240
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # some targets build the last release
      - uses: ./.github/actions/setup
        with:
          cache: ${{ matrix.target == 'race' && 'race' || 'upgrade' }}
      - run: make deps ${{ matrix.target }} FUZZTIME=2m
        env:
          GIT_CONFIG_COUNT: 1
          GIT_CONFIG_KEY_0: safe.directory
          GIT_CONFIG_VALUE_0: "*"
      - name: Keep the failing inputs
        if: failure() && matrix.target == 'fuzz'
        uses: actions/upload-artifact@v7
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz/**"

  mutate:
    name: mutate ${{ matrix.package }}
    strategy:
      fail-fast: false
      matrix:
        package:
          - shared/ratelimit/counter
          - shared/plugins/proxycache
          - controlplane/internal/access
          - controlplane/internal/config/catalog
          - dataplane/internal/upstream/balancer
    runs-on: ubuntu-latest
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          test-tools: "false"
      - run: make mutate MUTATE=${{ matrix.package }} WORKERS=3
      - name: List the mutants that no test caught
        if: always()
        run: sed -nE 's/^ *(LIVED|NOT COVERED|TIMED OUT)/- \1/p' .run/mutants/*.txt >>"$GITHUB_STEP_SUMMARY"
