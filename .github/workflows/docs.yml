name: Manual

# Publishing needs "GitHub Actions" as the source in the repository's Pages settings.
on:
  push:
    branches: [main]
  pull_request:
    paths: ["docs/**", Makefile, scripts/schema.sh, .github/workflows/docs.yml]

permissions:
  contents: read

concurrency:
  group: docs-${{ github.ref }}

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          test-tools: "false"
      - id: pages
        if: github.event_name == 'push'
        uses: actions/configure-pages@v6
      - run: make docs
        env:
          DOCS_BASE: ${{ steps.pages.outputs.base_path }}/
          DOCS_REPOSITORY: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.sha }}
      - uses: actions/upload-pages-artifact@v5
        with:
          path: bin/docs

  publish:
    if: github.event_name == 'push'
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v5
