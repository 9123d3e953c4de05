name: Test

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        java: ["17", "25"]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the compatibility checks use the previous release
      - uses: ./.github/actions/setup
        with:
          java: ${{ matrix.java }}
      - run: ./test
      - name: Check the Java client's API compatibility and Javadoc
        if: matrix.java == '17'
        run: |
          previous=$(testing/previous-release --client)
          mvn -B -ntp -DskipTests "-Dprevious.client.jar=$previous" -pl clients/junit,clients/spring -am package javadoc:jar
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-jdk-${{ matrix.java }}
          path: .test/*.log
          include-hidden-files: true
