package org.raftbroker.systemtests.docs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.raftbroker.systemtests.support.FixedPorts.ctl;

import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.FixedPorts;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Repository;
import org.raftbroker.systemtests.support.Shell;

/** Uses {@code ./quickstart} as the README does. Never touches a user's own {@code ./data}. */
@Tag("system")
@Tag("slow")
@Order(2)
@ResourceLock(FixedPorts.LOCK)
class QuickstartTest {
  private static final Path DATA = Repository.ROOT.resolve("data");

  private static final String THROTTLED = "broker_messages_throttled_total\\{.*} => [1-9]";

  private boolean ownsData;

  @BeforeEach
  void claimPortsAndData() throws IOException {
    FixedPorts.requireOrSkip(9042, 9043, 9432);
    Program.skipUnless(
        !Files.exists(DATA), "a working copy without ./data (./quickstart --clean deletes yours)");
    ownsData = true;
    // Prevent a rebuild, which would replace jars that other tests are using.
    Path target = Files.createDirectories(Repository.ROOT.resolve("target"));
    Files.writeString(target.resolve("quickstart-built"), "built by the tests\n");
  }

  @AfterEach
  void cleanDeletesTheData() throws Exception {
    if (ownsData) {
      Shell.run("./quickstart --clean");
      assertThat(DATA).doesNotExist();
    }
  }

  @Test
  void messagesSurviveANodeKillAndClusterRestarts() throws Exception {
    Shell.run("./quickstart --detach");
    assertThat(ctl(2, "publish orders hello")).isEqualTo("1");
    assertThat(ctl(3, "fetch orders 1")).isEqualTo("hello");
    assertThat(ctl(1, "subscribe orders --from 1 --count 1")).isEqualTo("hello");
    assertThat(ctl(3, "publish orders 'good bye'")).isEqualTo("2");

    String status = Shell.run("./quickstart --status");
    for (int node = 1; node <= 3; node++) {
      assertThat(status).containsPattern("(?m)^n" + node + " +ready +" + pid(node));
    }
    assertThat(Shell.run("./quickstart")).contains("is already running");

    List<Long> others = List.of(pid(1), pid(3));
    ProcessHandle.of(pid(2)).orElseThrow().destroyForcibly();
    Shell.run("./quickstart --detach");
    assertThat(List.of(pid(1), pid(3))).as("nodes that were not killed").isEqualTo(others);
    assertThat(ctl(2, "fetch orders 2")).isEqualTo("good bye");

    assertThat(processesIn("n")).hasSize(3);
    Shell.run("./quickstart --stop");
    assertThat(processesIn("n")).isEmpty();

    runUntilCtrlC();
    assertThat(processesIn("n")).isEmpty();

    Shell.run("./quickstart --detach");
    assertThat(ctl(1, "fetch orders 1")).isEqualTo("hello");
  }

  /** The script fails unless its nodes reject an unauthenticated client and a forbidden subject. */
  @Test
  void secureClusterStartsAndRestoresItsOwnBackup(@TempDir Path backups) throws Exception {
    String admin = "bin/brokerctl --tls-ca data/certs/ca.crt --token-file data/admin.token ";
    Shell.run("./quickstart --secure --detach");
    Shell.run(admin + "backup create " + backups);
    Shell.run("./quickstart --clean");

    Shell.run("./quickstart --secure --detach --restore " + backups);

    assertThat(Shell.run(admin + "fetch quickstart.demo 1")).isEqualTo("hello");
  }

  @Test
  void fullSystemShowsEveryComponentAndStopsWithTheNodes() throws Exception {
    requireFullSystem();
    assertThat(Shell.run("./quickstart --full --detach"))
        .contains("8443 fetch quickstart.demo 1\nhello", "8441 incidx quickstart.counter\n1")
        .containsPattern("1000\nThat took (9|\\d\\d) s")
        .containsPattern("n3 +127.0.0.1:7943 +alive .*id=n3")
        .containsPattern(THROTTLED)
        .contains("SELECT id, published_at, blobAsText(body)")
        .containsPattern("id +\\| 1\npublished_at +\\| 2.+\nbody +\\| hello\n")
        .containsPattern("name +\\| quickstart.demo\nlast_id +\\| 1\n");

    assertThat(ctl(1, "publish orders archived")).isEqualTo("1");
    FixedPorts.awaitArchived();
    assertThat(ctl(3, "fetch orders 1")).isEqualTo("archived");

    assertThat(processesIn("cassandra")).isNotEmpty();
    assertThat(DATA.resolve("cassandra/java.args")).content().doesNotContain("TieredStopAtLevel");
    assertThat(processesIn("postgres")).isNotEmpty();
    assertThat(DATA.resolve("services/envoy1/publish-rate.yaml")).content().contains("10000");

    Shell.run("bash -c 'kill -KILL $(cat data/services/envoy2/pid); ! ./quickstart --status'");
    Shell.run("./quickstart");
    assertThat(Shell.run("./quickstart --status")).doesNotContain("stopped");
    assertThat(processesIn("services")).hasSize(7);
    Shell.run("./quickstart --stop");
    assertThat(processesIn("")).isEmpty();
  }

  @Test
  void portOffsetAvoidsAPortInUseAndSurvivesARestart() throws Exception {
    try (ServerSocket kafka = new ServerSocket(9092)) {
      assertThat(Shell.run("bash -c '! ./quickstart --detach --storage shared'"))
          .contains("port " + kafka.getLocalPort(), "--port-offset 1000");

      Shell.run("./quickstart --detach --storage shared --port-offset 1000");
      Shell.run("./quickstart --stop");

      assertThat(Shell.run("./quickstart --detach"))
          .contains("--server 127.0.0.1:10093 fetch quickstart.demo 2");
      Shell.run("bin/brokerctl --server 127.0.0.1:10092 storage check");
    }
  }

  /**
   * Regression test: the second start stopped the databases, and SIGTERM left Cassandra running.
   */
  @Test
  void databaseStartupRejectsASecondStartAndCanBeTerminated() throws Exception {
    try (Shell first = Shell.start("./quickstart --storage shared")) {
      await().atMost(Duration.ofMinutes(2)).until(() -> !processesIn("cassandra").isEmpty());

      assertThat(Shell.run("bash -c '! ./quickstart --storage shared'"))
          .contains("another ./quickstart");

      first.terminate();
      await().atMost(Duration.ofMinutes(4)).until(() -> !first.isRunning());
    }
    assertThat(processesIn("")).isEmpty();
  }

  @Test
  void fullSystemWorksWithSecurityAndAPortOffset() throws Exception {
    requireFullSystem();

    assertThat(Shell.run("./quickstart --full --secure --port-offset 1000 --detach"))
        .contains("9443 fetch quickstart.demo 1\nhello")
        .containsPattern(THROTTLED);
  }

  private static void requireFullSystem() {
    var _ = Envoy.programOrSkip();
    Program.requireOrSkip("testing/install-tools", "serf", "prometheus", "promtool");
  }

  private static void runUntilCtrlC() throws Exception {
    // Restore SIGINT handling, which shells disable for background jobs. This needs GNU env.
    String listening = "env --default-signal=INT ";
    try (Shell quickstart =
        Shell.start((Shell.succeeds(listening + "true") ? listening : "") + "./quickstart")) {
      await()
          .atMost(Duration.ofMinutes(3))
          .until(() -> quickstart.printed().contains("Ctrl-C stops") || !quickstart.isRunning());
      assertThat(quickstart.printed()).contains("Ctrl-C stops");

      quickstart.interrupt();

      await("the end after Ctrl-C")
          .atMost(Duration.ofMinutes(1))
          .until(() -> !quickstart.isRunning());
      quickstart.awaitSuccess();
    }
  }

  private static long pid(int node) throws IOException {
    return Long.parseLong(Files.readString(DATA.resolve("n" + node + "/broker.pid")).strip());
  }

  /** Returns the command lines of processes that use a {@code ./data} path with the prefix. */
  private static List<String> processesIn(String prefix) {
    return ProcessHandle.allProcesses()
        .flatMap(process -> process.info().commandLine().stream())
        .filter(line -> line.contains(DATA + "/" + prefix))
        .toList();
  }
}
