name: Set up Java
description: Installs the JDK and Maven.
runs:
  using: composite
  steps:
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: "25"
        cache: maven
    # The runner's own Maven may be too old for the build.
    - shell: bash
      working-directory: ${{ runner.temp }}
      run: |
        mvn -B -q dependency:copy -Dartifact=org.apache.maven:apache-maven:3.10.3:tar.gz:bin -DoutputDirectory="$PWD"
        tar -xzf apache-maven-3.10.3-bin.tar.gz
        echo "$PWD/apache-maven-3.10.3/bin" >>"$GITHUB_PATH"
