name: Publish

on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    container: rust:1.95-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$PWD"
      - run: rustup target add wasm32-unknown-unknown
      - run: cargo build --locked --release --features page,tls
      - name: Write the page and the archive
        run: |
          mkdir dist
          target/release/dynamo web --output dist/dynamo.html
          tar -czf dist/dynamo-x86_64-linux.tar.gz LICENSE-APACHE LICENSE-MIT -C target/release dynamo
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: dist

  pages:
    # By default, the environment `github-pages` refuses a deployment from a tag.
    if: github.event_name == 'workflow_dispatch'
    needs: build
    runs-on: ubuntu-latest
    concurrency: pages
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
      - run: install -D -m 644 dynamo.html _site/index.html
      - uses: actions/upload-pages-artifact@v5
      - id: deploy
        uses: actions/deploy-pages@v5

  release:
    if: github.event_name == 'push'
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
      # An immutable release takes no files once it is published. A maintainer publishes this draft.
      - run: >-
          gh release create "$GITHUB_REF_NAME" dynamo.html dynamo-x86_64-linux.tar.gz
          --draft --verify-tag --title "$GITHUB_REF_NAME" --notes "CHANGELOG.md lists the changes."
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
