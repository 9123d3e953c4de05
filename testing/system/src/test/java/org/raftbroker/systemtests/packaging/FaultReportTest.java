package org.raftbroker.systemtests.packaging;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Repository;
import org.raftbroker.systemtests.support.Shell;

/**
 * Tests the release gate in a small repository, whose {@code ./test} reports given results.
 *
 * <p>Regression test: the gate accepted any row with the word "Passed", for any recent commit.
 */
@Tag("system")
@Tag("slow")
class FaultReportTest {
  private static final String PAGE = "docs/reference/fault-report.md";
  private static final String PASSED = "3 0 0 1.5";
  private static final List<String> VERSIONED =
      List.of("pom.xml", "deploy/helm/Chart.yaml", "deploy/kustomize/embedded/rendered.yaml");

  @TempDir Path root;

  @BeforeEach
  void createRepository() throws Exception {
    Program.requireOrSkip("your package manager", "git", "python3");
    for (String file :
        List.of(
            PAGE,
            ".gitignore",
            "testing/fault-report",
            "testing/supervise",
            "testing/expected-skips")) {
      write(file, Files.readString(Repository.ROOT.resolve(file)));
    }
    write("test", "#!/bin/sh\necho \"$*\" >.test/arguments && cp -R .test/given .test/results");
    write("testing/lint", "#!/bin/sh\necho \"FAILED: $(pwd -P)/java\" && exit 1");
    write("dev", "#!/bin/sh\necho no findings");
    copyWithVersion("99.0.0-SNAPSHOT");
    write("raft/src/main/java/Applier.java", "id = last + 1");
    write("raft/src/test/java/FirstTest.java", "");
    write("raft/src/test/java/SecondTest.java", "");
    write(".test/given/FirstTest", PASSED);
    write(".test/given/SecondTest", PASSED);
    write(".test/skipped.log", "");
    run("chmod +x dev test testing/* && git init && git add .");
    run("git -c user.name=a -c user.email=a@example.org -c commit.gpgsign=false commit -m a");
  }

  /** Regression test: the manifests no longer quoted the image, so a release voided all results. */
  @Test
  void resultOutlivesChangesToDocumentsAndTheVersion() throws Exception {
    run("testing/fault-report tests");

    write("README.md", "new");
    copyWithVersion("99.0.0");

    assertThat(run("testing/fault-report --check tests")).isEqualTo("passed: tests");
    assertFails("--check", "production: did not run");
  }

  @ParameterizedTest
  @ValueSource(strings = {"raft/src/main/java/Applier.java", "pom.xml", "new-file"})
  void rejectsChangedSources(String file) throws Exception {
    run("testing/fault-report tests");

    write(file, "id = last + 2");

    assertFails("--check tests", "its sources have changed");
  }

  @Test
  void changedSimulatorInvalidatesOnlyTheChecksThatRunIt() throws Exception {
    run("testing/fault-report tests simulation scale");

    write("testing/simulation/src/main/java/Checker.java", "new");

    assertThat(run("testing/fault-report --check scale")).isEqualTo("passed: scale");
    assertFails("--check simulation", "its sources have changed");
    assertFails("--check tests", "its sources have changed");
  }

  @Test
  void rejectsAnEditedRow() throws Exception {
    run("testing/fault-report tests");

    write(
        PAGE,
        Files.readString(root.resolve(PAGE))
            .replace("Passed: 6 passed, 0 failed", "Passed: 0 passed, 3000 failed"));

    assertFails("--check tests", "the table does not match");
  }

  @Test
  void rejectsAFailedScriptAndRecordsRelativePaths() {
    assertFails("lint", "all checks failed");

    assertThat(root.resolve(PAGE)).content().contains("**Failed**: all checks: FAILED: java");
  }

  /** Regression test: repeating one failed class hid the failure of a shared resource. */
  @Test
  void failureOutsideTheClassesInvalidatesAllOfThem() throws Exception {
    write(".test/given/SecondTest", "2 1 0 1.5");
    write(".test/given/engine", "0 1 0 1.5");

    assertFails("tests", "FirstTest failed");
  }

  @Test
  void rejectsAnUnexpectedSkip() throws Exception {
    write(".test/skipped.log", "skipped: SecondTest#limits(): needs Envoy");

    assertFails("tests", "SecondTest skipped tests");
  }

  @Test
  void resumesWithTheClassesThatHaveNotPassed() throws Exception {
    write(".test/given/SecondTest", "");
    assertFails("tests", "SecondTest did not run");
    write(".test/given/SecondTest", "2 1 0 1.5");
    assertFails("tests", "SecondTest failed");
    write(".test/given/SecondTest", PASSED);

    run("testing/fault-report tests");

    assertThat(root.resolve(".test/arguments")).hasContent("raft/src/test/java/SecondTest.java");
    assertThat(root.resolve(PAGE))
        .content()
        .contains("Passed: 6 passed, 0 failed in 2 classes; steps repeated after a failure: 1");
  }

  private void copyWithVersion(String version) throws IOException, InterruptedException {
    // A dependency may have the same version.
    String current = "(?<!version>)" + Pattern.quote(Shell.run("bin/version"));
    for (String file : VERSIONED) {
      write(file, Files.readString(Repository.ROOT.resolve(file)).replaceAll(current, version));
    }
  }

  private void assertFails(String arguments, String reason) {
    assertThatThrownBy(() -> run("testing/fault-report " + arguments)).hasMessageContaining(reason);
  }

  private String run(String command) throws IOException, InterruptedException {
    return Shell.run("sh -c 'cd %s && %s'".formatted(root, command));
  }

  private void write(String file, String content) throws IOException {
    Files.createDirectories(root.resolve(file).getParent());
    Files.writeString(root.resolve(file), content);
  }
}
