name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  vulnerabilities:
    uses: ./.github/workflows/vulnerabilities.yml

  release:
    needs: vulnerabilities
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Check that the tag matches the version
        run: test "v$(bin/version)" = "$GITHUB_REF_NAME"
      - uses: ./.github/actions/setup
      - name: Check the fault report, build twice, and compare the artifacts
        run: bin/release --verify
      - name: Create a draft release
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." target/release/*
        env:
          GH_TOKEN: ${{ github.token }}
