package org.raftbroker.systemtests.docs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;
import org.raftbroker.localservers.LocalPostgres;
import org.raftbroker.systemtests.support.ClientProgram;
import org.raftbroker.systemtests.support.FixedPorts;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Repository;
import org.raftbroker.systemtests.support.Shell;

/** Runs the {@linkplain Example examples} of the tutorial and the guides as they are written. */
@Tag("system")
@Tag("slow")
@ResourceLock(FixedPorts.LOCK)
class ExamplesTest {
  /** The guides to test. They share one node, so their subject and group names must differ. */
  private static final List<String> GUIDES =
      List.of("guides/groups.md", "guides/retention.md", "guides/console.md");

  private static final String NODE = "bin/broker-server --dev";
  private static final String CLUSTER = "## Survive a node failure";

  /** Stands in for the root of the repository, so that a user's own ./data is not touched. */
  @TempDir Path directory;

  @BeforeEach
  void linkThePrograms() throws IOException {
    FixedPorts.requireOrSkip();
    for (String name : List.of("bin", "broker-cli", "examples")) {
      Files.createSymbolicLink(directory.resolve(name), Repository.ROOT.resolve(name));
    }
  }

  @Test
  void singleNodeExamplesPrintTheDocumentedOutput() throws Exception {
    Program.requireOrSkip("apt-get install curl", "curl");
    String tutorial = page("getting-started/tutorial.md");
    assertThat(Example.code("sh", tutorial)).contains(NODE);
    Files.writeString(directory.resolve("Mailer.java"), Example.code("java", tutorial));

    try (Shell node = Shell.start(NODE)) {
      awaitReady(node);

      check(tutorial.substring(0, tutorial.indexOf(CLUSTER)));
      for (String guide : GUIDES) {
        check(page(guide));
      }
    }
  }

  @Test
  void tutorialClusterSurvivesAKilledNode() throws Exception {
    String tutorial = page("getting-started/tutorial.md");

    try {
      check(tutorial.substring(tutorial.indexOf(CLUSTER)));
      assertThat(directory.resolve("data")).doesNotExist();
    } finally {
      Shell.run("bin/brokerctl dev down --dir '" + directory.resolve("data") + "'");
    }
  }

  @Test
  void exampleApplicationsPrintTheDocumentedOutput(@TempDir Path database) throws Exception {
    String page = page("../examples/README.md");
    // Use the shared client build, because a rebuild would disrupt concurrent tests.
    ClientProgram.build("python");
    Files.createSymbolicLink(directory.resolve("clients"), Repository.ROOT.resolve("clients"));
    new Example(Example.code("sh", page).replace("clients/build python", ""), "").check(directory);
    try (Shell node = Shell.start(NODE);
        LocalPostgres postgres = LocalPostgres.start(database, 0)) {
      awaitReady(node);
      LocalPostgres.Account account = postgres.account();
      String environment =
          "export PGHOST=127.0.0.1 PGPORT=%d PGDATABASE=%s PGUSER=%s PGPASSWORD=%s%n"
              .formatted(postgres.port(), account.database(), account.user(), account.password());
      for (Example example : Example.allIn(page)) {
        new Example(environment + example.command(), example.output()).check(directory);
      }
    }
  }

  private static void awaitReady(Shell node) {
    await()
        .atMost(Duration.ofMinutes(2))
        .untilAsserted(() -> assertThat(node.printed()).contains("RaftBroker is ready"));
  }

  private void check(String text) throws IOException, InterruptedException {
    for (Example example : Example.allIn(text)) {
      example.check(directory);
    }
  }

  private static String page(String name) throws IOException {
    return Files.readString(Repository.ROOT.resolve("docs").resolve(name));
  }
}
