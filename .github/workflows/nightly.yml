name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  faults:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        command:
          - ./test --all
          - ./dev faults --preset production
          - ./dev faults --preset disaster --storage databases
          - ./dev faults --preset power
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build the previous release
      - uses: ./.github/actions/setup
      - run: mvn -B -ntp -q -DskipTests package
      # Fault injection needs root for network namespaces and mounts. Each run prints its seed.
      - run: sudo --preserve-env env "PATH=$PATH" HOME=/root ${{ matrix.command }}

  coverage:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: mvn -B -ntp -Pcoverage verify
      - uses: actions/upload-artifact@v4
        with:
          name: coverage
          path: "**/target/site/jacoco"
