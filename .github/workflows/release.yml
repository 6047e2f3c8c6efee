name: Release

# `make release-tags` creates the tag and prints the command that pushes it. GitHub sends no event when more than
# three tags are pushed at once, so that command pushes this tag last and alone.
on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  # The tagged commit is on no branch and has different go.mod files, so CI has not seen it.
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: .ci/run test integration
        env:
          GIT_CONFIG_COUNT: 1
          GIT_CONFIG_KEY_0: safe.directory
          GIT_CONFIG_VALUE_0: "*"

  release:
    needs: test
    permissions:
      contents: write
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          test-tools: "false"
      - run: make release-publish VERSION="${GITHUB_REF_NAME#v}"
        env:
          GH_TOKEN: ${{ github.token }}
