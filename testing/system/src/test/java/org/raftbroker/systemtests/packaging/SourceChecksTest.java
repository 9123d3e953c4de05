package org.raftbroker.systemtests.packaging;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Repository;
import org.raftbroker.systemtests.support.Shell;

/** Runs the tools that check scripts, the API definition, Prometheus' rules and the libraries. */
class SourceChecksTest {
  @Test
  void shellcheckAcceptsEveryScript() throws Exception {
    Program.requireOrSkip("apt-get install shellcheck", "shellcheck");
    List<String> scripts = new ArrayList<>();
    for (Path file : Repository.files()) {
      if (isShellScript(file)) {
        scripts.add(Repository.ROOT.relativize(file).toString());
      }
    }

    assertThat(scripts).contains("test", ".ci/run", "testing/run");
    Shell.run("shellcheck " + String.join(" ", scripts));
  }

  private static boolean isShellScript(Path file) throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      return new String(in.readNBytes(80), UTF_8).matches("#![^\n]*sh\n(?s).*");
    }
  }

  @Test
  void documentationUsesStandardTerms() throws Exception {
    Program.requireOrSkip("testing/install-tools", "vale");
    List<String> pages =
        Repository.files().stream()
            .map(file -> Repository.ROOT.relativize(file).toString())
            .filter(name -> name.endsWith(".md"))
            .toList();

    assertThat(pages).contains("README.md");
    Shell.run("vale --config .vale/vale.ini --output line " + String.join(" ", pages));
  }

  @Test
  void actionlintAcceptsTheWorkflows() throws Exception {
    Program.requireOrSkip("testing/install-tools", "actionlint");

    Shell.run("actionlint .github/workflows/*.yml");
  }

  @Test
  void apiReferenceMatchesProtoDefinitions() throws Exception {
    Program.requireOrSkip("apt-get install python3", "python3");

    Shell.run("proto/api-reference --check");
  }

  @TestFactory
  @Tag("integration")
  Stream<DynamicTest> protosAreCompatibleWithThePreviousRelease() throws Exception {
    return Shell.checksOf("proto/validate");
  }

  @Test
  @Tag("integration")
  void alertRulesPassTheirUnitTests() throws Exception {
    Program.requireOrSkip("testing/install-tools", "promtool");

    Shell.run("promtool check config deploy/prometheus/prometheus.yaml");
    Shell.run("promtool check rules deploy/prometheus/raftbroker.rules.yaml");
    Shell.run("promtool test rules deploy/prometheus/raftbroker.rules.test.yaml");
  }

  @Test
  @Tag("slow")
  void microbenchmarksCompileAndRun() throws Exception {
    assertThat(Shell.run("testing/jmh/run -f 0 -wi 0 -i 1 -r 10ms"))
        .contains("EntryBenchmark.apply");
  }

  @Test
  @Tag("system")
  void programsBundleOnlyApprovedLibraries() throws Exception {
    Shell.run(".mvn/libraries/check");
  }
}
