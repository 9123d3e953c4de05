name: Vulnerabilities

on:
  pull_request:
  schedule:
    - cron: "43 4 * * *" # advisories also appear when nothing has changed
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  scan:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/java
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-name: scan
          create-args: osv-scanner=2.2.2
      - name: Create the SBOM of the server, the CLI and the Java clients
        run: >-
          mvn -B -ntp -q -Dmaven.test.skip=true -pl deploy/distribution,clients/junit,clients/spring -am
          package cyclonedx:makeAggregateBom
      - name: Look up all dependencies in the OSV database
        run: >-
          micromamba run -n scan osv-scanner scan source -L target/bom.json
          -L clients/go/go.mod -L clients/python/requirements.txt -L clients/node/package-lock.json

  images:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        dockerfile: [docker/Dockerfile, docker/serf.Dockerfile]
    steps:
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-name: scan
          create-args: osv-scanner=2.2.2
      - name: Build the image
        run: docker build --pull --file ${{ matrix.dockerfile }} --tag scanned:latest .
      - name: Look up its packages and programs in the OSV database
        run: micromamba run -n scan osv-scanner scan image scanned:latest
