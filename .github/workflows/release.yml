name: Release

# `make release-tags` creates the tag and prints the command that pushes it. GitHub sends no event when more than
# three tags are pushed at once, so that command pushes this tag last and alone.
on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  # The images and the chart go to ghcr.io/OWNER, or to the registry in the variable REGISTRY. Only ghcr.io is sent the
  # workflow's token; another registry needs the variable REGISTRY_USERNAME and the secret REGISTRY_PASSWORD.
  destination:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      registry: ${{ steps.check.outputs.registry }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: check
        name: Check that the tag names the images in this registry
        run: |
          registry=${REGISTRY,,} # an owner's name can have capitals, and an image's cannot
          if ! grep -qxF "  registry: $registry" deploy/helm/sluice/values.yaml; then
            echo "::error::The tag's chart does not name $registry. Tag with: make release-tags REGISTRY=$registry"
            exit 1
          fi
          echo "registry=$registry" >>"$GITHUB_OUTPUT"
        env:
          REGISTRY: ${{ vars.REGISTRY || format('ghcr.io/{0}', github.repository_owner) }}

  # The tagged commit is on no branch and has different go.mod files, so CI has not seen it.
  test:
    needs: destination
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache: integration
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
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          test-tools: "false"
      - run: make release-publish VERSION="${GITHUB_REF_NAME#v}"
        env:
          GH_TOKEN: ${{ github.token }}

  # Each architecture has its own runner and Debian container, because the images copy files from Debian's packages
  # and sluice/kong runs commands while it is built.
  images:
    needs: [destination, test]
    permissions:
      contents: read
      packages: write
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init --cgroupns=host --volume /tmp # for a private Docker engine, as in ci.yml
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          test-tools: "false"
      - run: scripts/deps.sh --images
      - run: scripts/with-docker.sh make release-images VERSION="${GITHUB_REF_NAME#v}"
        env:
          REGISTRY: ${{ needs.destination.outputs.registry }}
          REGISTRY_USERNAME: ${{ vars.REGISTRY_USERNAME || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || startsWith(needs.destination.outputs.registry, 'ghcr.io/') && github.token || '' }}
          GIT_CONFIG_COUNT: 1
          GIT_CONFIG_KEY_0: safe.directory
          GIT_CONFIG_VALUE_0: "*"

  registry:
    needs: [destination, release, images]
    permissions:
      contents: read
      packages: write
    runs-on: ubuntu-24.04 # has Docker and Helm
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: VERSION="${GITHUB_REF_NAME#v}" scripts/publish.sh release
        env:
          REGISTRY: ${{ needs.destination.outputs.registry }}
          REGISTRY_USERNAME: ${{ vars.REGISTRY_USERNAME || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || startsWith(needs.destination.outputs.registry, 'ghcr.io/') && github.token || '' }}
