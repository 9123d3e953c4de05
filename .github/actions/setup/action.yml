name: Set up the toolchains
description: Installs the JDK, Go, Python, Node.js and the test tools.
runs:
  using: composite
  steps:
    - uses: ./.github/actions/java
    - uses: actions/setup-go@v6
      with:
        go-version-file: clients/go/go.mod
        cache-dependency-path: clients/go/go.sum
    - uses: actions/setup-python@v6
      with:
        python-version: "3.15"
    - uses: actions/setup-node@v5
      with:
        node-version: "26"
    - uses: mamba-org/setup-micromamba@v2
    - shell: bash
      run: sudo --preserve-env env "PATH=$PATH" HOME=/root testing/install-tools
