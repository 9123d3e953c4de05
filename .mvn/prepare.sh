#!/usr/bin/env bash
# Prepares a Maven build. Scripts source this file in the repository root.

# Exits with installation instructions unless Maven and a JDK are installed and new enough.
require_toolchain() {
  local versions problem=
  if ! command -v mvn >/dev/null; then
    problem="there is no mvn in PATH"
  elif ! versions=$(cd / && mvn --batch-mode --version 2>&1); then # Java 8 would reject .mvn/jvm.config
    problem="mvn does not start: $versions"
  elif [[ $versions =~ Apache\ Maven\ (3\.[0-9]\.[0-9]+) ]]; then
    problem="Maven is version ${BASH_REMATCH[1]}"
  elif [[ $versions =~ Java\ version:\ (([0-9]+)[0-9.]*) && ${BASH_REMATCH[2]} -lt 25 ]]; then
    problem="Maven uses Java ${BASH_REMATCH[1]}; JAVA_HOME selects another JDK"
  elif [[ $versions =~ runtime:\ ([^[:cntrl:]]+) && ! -x ${BASH_REMATCH[1]}/bin/javac ]]; then
    problem="${BASH_REMATCH[1]} is a Java runtime without a compiler"
  elif ! [[ $("${JAVA_HOME:+$JAVA_HOME/bin/}java" -version 2>&1) =~ version\ .([0-9]+) && ${BASH_REMATCH[1]} -ge 25 ]]; then
    problem="Maven has its own JDK, but the nodes need Java 25 or later in PATH or JAVA_HOME" # as with Homebrew
  fi
  [ -n "$problem" ] || return 0
  cat >&2 <<TEXT
${0##*/}: $problem
Install JDK 25 or later and Maven 3.10 or later:
  macOS  brew install --cask temurin@25 && brew install maven
  Linux  sdk install java && sdk install maven   (https://sdkman.io)
TEXT
  exit 2
}

# Maven adds jars to the lib directories, but never removes any. After a version change, a class path would have both versions.
remove_outdated_jars() {
  local sum
  sum=$(cat pom.xml {broker-*,broker-storage/backup,clients/java,testing/*,testing/servers/cassandra}/pom.xml | cksum)
  if grep -qsx "$sum" target/poms.cksum; then return; fi
  rm -rf {broker-*,testing/*,testing/servers/cassandra}/target/lib deploy/distribution/target/*.tar.gz
  mkdir -p target
  printf '%s\n' "$sum" >target/poms.cksum
}

require_toolchain
remove_outdated_jars
