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
  ci:
    name: ${{ matrix.job }}
    strategy:
      fail-fast: false
      matrix:
        job: [test, lint, smoke, integration, upgrade, race, manager, release]
    runs-on: ubuntu-latest
    timeout-minutes: 45
    # The tests install Debian's packages, and create namespaces, cgroups and a Docker engine as root.
    container:
      image: buildpack-deps:bookworm
      # That engine cannot nest its cgroups in the container's, nor its overlay file systems on the container's.
      options: --privileged --init ${{ matrix.job == 'release' && '--cgroupns=host --volume /tmp' || '' }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # make breaking, api-check and upgrade-test need earlier commits
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache: ${{ matrix.job }}
          # No other run could read a pull request's caches, and they would evict those of main.
          save-cache: ${{ github.event_name == 'push' }}
      - run: .ci/run ${{ matrix.job }}
        env:
          # A push is compared with the commit before it, however many commits it has.
          BASE: ${{ github.ref_type == 'branch' && github.event.before || '' }}
          # The checkout belongs to the runner's user, not to root.
          GIT_CONFIG_COUNT: 1
          GIT_CONFIG_KEY_0: safe.directory
          GIT_CONFIG_VALUE_0: "*"
      - name: Keep the test results, and the conformance report and logs
        if: always() && (matrix.job == 'test' || matrix.job == 'integration')
        uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.job }}
          include-hidden-files: true
          path: |
            .run/tests-*.json
            .run/conformance/report.yaml
            .run/conformance/*.log
            .run/conformance/pods/*/container.log
