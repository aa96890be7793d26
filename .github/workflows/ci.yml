# This file has passed actionlint, but has never run. The work is done by .ci/run and cargo xtask release.
name: CI
on:
  pull_request:
  push:
    branches: [main]
    tags: ["v*"]
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade tests build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      # The fault tests create network namespaces.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" bash .ci/run
  release:
    if: github.ref_type == 'tag'
    needs: test
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - run: sudo apt-get update
      - run: cargo xtask release --tag "$GITHUB_REF_NAME"
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file target/publish/NOTES.md target/publish/*
        env:
          GH_TOKEN: ${{ github.token }}
