name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Check that the tag matches the version
        run: test "v$(bin/version)" = "$GITHUB_REF_NAME"
      - uses: ./.github/actions/setup
      # The Kubernetes check is omitted because it needs cgroup v1, which hosted runners lack.
      - name: Build twice, compare the artifacts, and inject faults
        run: sudo --preserve-env env "PATH=$PATH" HOME=/root bin/release --verify default slow long production power
      - name: Create a draft release
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." target/release/*
        env:
          GH_TOKEN: ${{ github.token }}
