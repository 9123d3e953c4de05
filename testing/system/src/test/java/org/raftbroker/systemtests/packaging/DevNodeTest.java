package org.raftbroker.systemtests.packaging;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.systemtests.support.Shell;

/** Tests {@code bin/broker-server --dev}, and the launcher's memory settings. */
@Tag("system")
@Tag("slow")
class DevNodeTest {
  private static final Pattern READY = Pattern.compile("RaftBroker is ready at (\\S+)");
  private static final String DEV = "bin/broker-server --dev --port 0 --http-port 0";

  @TempDir Path directory;

  @Test
  void servesWithoutAConfigFileAndDeletesItsData() throws Exception {
    try (Shell node = Shell.start(withTemporaryFilesHere())) {
      assertThat(Shell.run(brokerctl(node) + "publish orders hello")).isEqualTo("1");
      assertThat(directory).isNotEmptyDirectory();

      node.terminate();

      node.awaitSuccess();
      assertThat(node.printed()).doesNotContain("\tat ", "WARN", "ERROR");
      assertThat(directory).isEmptyDirectory();
    }
  }

  @Test
  void stopDuringStartupLeavesNoFiles() throws Exception {
    try (Shell node = Shell.start(withTemporaryFilesHere())) {
      awaitDirectories(1);

      node.terminate();

      node.awaitSuccess();
      assertThat(node.printed()).doesNotContain("\tat ");
      assertThat(directory).isEmptyDirectory();
    }
  }

  @Test
  void deletesTheDataOfKilledNodesButNotOfRunningNodes() throws Exception {
    Path ofKilled = Files.createDirectory(directory.resolve("raftbroker-dev1"));
    Files.createFile(ofKilled.resolve("owner.lock"));

    try (Shell running = Shell.start(withTemporaryFilesHere())) {
      String brokerctl = brokerctl(running);
      Shell.run(withTemporaryFilesHere() + " --show-config");

      assertThat(ofKilled).doesNotExist();
      awaitDirectories(1);
      assertThat(Shell.run(brokerctl + "publish orders hello")).isEqualTo("1");
    }
  }

  @Test
  void portInUseErrorIncludesAHint() throws Exception {
    try (ServerSocket taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      String dev = "bin/broker-server --dev --http-port 0 --port " + taken.getLocalPort();

      assertThat(Shell.run("bash -c '! " + dev + "'")).contains("use a different --port");
    }
  }

  @Test
  void doesNotOverwriteAnUnrelatedFileWithTheSameName() throws Exception {
    Path file = Files.writeString(directory.resolve("dev.yaml"), "mine: true\n");

    assertThat(Shell.succeeds(DEV + " --show-config --data-dir " + directory)).isFalse();

    assertThat(file).hasContent("mine: true");
  }

  @Test
  void serverAndCliAcceptGarbageCollectorFromEnvironment() throws Exception {
    Shell.run("env JAVA_TOOL_OPTIONS=-XX:+UseParallelGC bin/broker-server --version");
    Shell.run("env JDK_JAVA_OPTIONS=-XX:+UseParallelGC bin/brokerctl --version");
  }

  @Test
  void localClusterDoesNotTouchAnotherClustersFiles() throws Exception {
    String dev = "bin/brokerctl dev --dir " + directory;
    Shell.run(
        "bin/brokerctl certs %s/certs --cluster main --node n1 --node n2 --node n3"
            .formatted(directory));
    Path copied = Files.createDirectory(directory.resolve("n2")).resolve("broker.yaml");

    assertThat(Shell.run("bash -c '! " + dev + " up --secure'"))
        .contains("was not created by brokerctl dev");
    Files.writeString(
        copied, "# brokerctl dev wrote this file\nnode: {dataDir: '/elsewhere/n2'}\n");
    assertThat(Shell.run("bash -c '! " + dev + " up'"))
        .contains("if it was moved, copied or edited");
    Shell.run(dev + " down --delete");

    assertThat(directory.resolve("certs/authorities")).isNotEmptyDirectory();
  }

  @Test
  void explicitDirectoryKeepsMessagesWhenPortsChange() throws Exception {
    String command = DEV + " --data-dir " + directory;
    try (Shell node = Shell.start(command)) {
      Shell.run(brokerctl(node) + "publish orders hello");
    }

    try (Shell node = Shell.start(command)) {
      assertThat(Shell.run(brokerctl(node) + "fetch orders 1")).isEqualTo("hello");
      Shell.run(brokerctl(node) + "cluster --check");
    }
  }

  @ParameterizedTest
  @CsvSource({
    "768MiB, 224, Serial, 32MiB, 16MiB",
    "6GiB, 1792, G1, 256MiB, 128MiB",
    "96GiB, 8192, G1, 1170MiB, 585MiB"
  })
  void memorySettingDeterminesHeapGarbageCollectorAndCaches(
      String memory, long heapMib, String collector, String cache, String tail) throws Exception {
    String printed =
        Shell.run(
            "env BROKER_MEMORY=%s BROKER_JAVA_OPTS=-XX:+PrintCommandLineFlags %s --show-config"
                .formatted(memory, DEV));

    assertThat(printed)
        .contains("-XX:MaxHeapSize=" + (heapMib << 20), "-XX:+Use" + collector + "GC")
        .contains("store.blockCacheBytes = " + cache, "delivery.tailBytes = " + tail);
  }

  @Test
  void startsWithAWarningIfTheMemorySettingsExceedTheOldGeneration() throws Exception {
    String settings = "env BROKER_MEMORY=1GiB BROKER_GROUPCOMMIT_MAXPENDINGBYTES=128MiB ";

    try (Shell node = Shell.start(settings + withTemporaryFilesHere())) {
      assertThat(Shell.run(brokerctl(node) + "publish orders hello")).isEqualTo("1");
      assertThat(node.printed()).contains("garbage collection may pause the node");
    }
  }

  private String withTemporaryFilesHere() {
    return "env BROKER_JAVA_OPTS=-Djava.io.tmpdir=" + directory + " " + DEV;
  }

  private void awaitDirectories(int count) {
    await()
        .atMost(Duration.ofMinutes(2))
        .until(() ->
            directory.toFile().list((parent, name) -> name.startsWith("raftbroker-dev")).length
                == count);
  }

  /** Waits until the node is ready, and returns the brokerctl command prefix for it. */
  private static String brokerctl(Shell node) throws IOException {
    await()
        .atMost(Duration.ofMinutes(2))
        .until(() -> READY.matcher(node.printed()).find() || !node.isRunning());
    Matcher ready = READY.matcher(node.printed());
    assertThat(ready.find()).as(node.printed()).isTrue();
    return "bin/brokerctl --server " + ready.group(1) + " ";
  }
}
