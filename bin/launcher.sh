#!/usr/bin/env bash
# Shared launcher code. Each launcher sets home, program and module, then sources this file, which sets:
#
#   java, version, major   the Java to use, such as /usr/bin/java, 25.0.3 and 25
#   lib                    the directory of the program's jars, in a release or in a working copy
#   archive                where the loaded classes of the program are saved, without the file's extension
# shellcheck disable=SC2034,SC2154 # the launchers set and use the variables

fail() {
  printf '%s: %s\n' "$program" "$1" >&2
  exit 2
}

# Succeeds if the file is newer than all jars. The JVM also validates a CDS archive and ignores it on a mismatch.
is_current() { # FILE
  local jar
  for jar in "$lib" "$lib"/*.jar; do [ "$1" -nt "$jar" ] || return 1; done
}

# Succeeds if these options, or the variables that Java itself reads, choose a garbage collector. Java refuses to start with two.
chooses_collector() { # OPTIONS
  [[ " $1 ${JAVA_TOOL_OPTIONS:-} ${JDK_JAVA_OPTIONS:-} ${_JAVA_OPTIONS:-}" =~ \ -XX:\+Use[A-Za-z1]+GC(\ |$) ]]
}

# Java decodes its arguments with the encoding of the locale. The C locale would turn an umlaut into a question mark.
case ${LC_ALL:-${LC_CTYPE:-${LANG:-}}} in
  *[uU][tT][fF]8* | *[uU][tT][fF]-8*) ;;
  *) export LC_ALL=C.UTF-8 ;;
esac

if [ -n "${JAVA_HOME:-}" ]; then
  java=$JAVA_HOME/bin/java
  [ -x "$java" ] || fail "JAVA_HOME is $JAVA_HOME, which has no bin/java; set it to Java 25 or newer"
else
  java=$(command -v java) || fail "no java in PATH; install Java 25 or newer, or set JAVA_HOME"
fi

# Read the version from the JVM's release file. Starting a JVM to ask for it would take a tenth of a second.
release=$(readlink -f "$java")
release=${release%/bin/*}/release
if [ -r "$release" ] && [[ $(<"$release") =~ JAVA_VERSION=\"([^\"]+) ]]; then
  version=${BASH_REMATCH[1]}
else
  version=$("$java" -version 2>&1 | sed -n 's/.* version "\([^"]*\)".*/\1/p') || true
fi
major=${version%%[!0-9]*}
[ -n "$major" ] || fail "cannot determine the version of $java; set JAVA_HOME to Java 25 or newer"
[ "$major" -ge 25 ] || fail "$java is version $version, but Java 25 or newer is needed; set JAVA_HOME"

lib=$home/lib/$program
[ -d "$lib" ] || lib=$home/$module/target/lib
jars=("$lib/$module"-*.jar)
[ -f "${jars[0]}" ] || fail "the project is not built; run ./quickstart or mvn -q -DskipTests package in $home"
[ ${#jars[@]} -eq 1 ] || fail "several versions are built; run mvn -q -DskipTests clean package in $home"
archive=${lib%/*}/$program-java-$version
