package org.raftbroker.systemtests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** {@code bin/broker-server --dev}, and the memory that the launcher gives a node. */
@Tag("system")
class DevNodeTest {
  private static final Pattern READY = Pattern.compile("RaftBroker is ready at (\\S+)");
  private static final String DEV = "bin/broker-server --dev --port 0 --http-port 0";

  @TempDir Path directory;

  @Test
  void itServesWithoutAFileAndLeavesNothingBehind() throws Exception {
    try (Shell node =
        Shell.start("env BROKER_JAVA_OPTS=-Djava.io.tmpdir=" + directory + " " + DEV)) {
      assertThat(Shell.run(brokerctl(node) + "publish orders hello")).isEqualTo("1");
      assertThat(directory).isNotEmptyDirectory();

      node.terminate();

      node.awaitSuccess();
      assertThat(node.printed()).doesNotContain("\tat ", "WARN", "ERROR");
      assertThat(directory).isEmptyDirectory();
    }
  }

  @Test
  void aNamedDirectoryKeepsTheMessagesForANodeOnOtherPorts() throws Exception {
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
  @CsvSource({"768MiB, 224, Serial, 32MiB", "6GiB, 1792, G1, 256MiB", "96GiB, 8192, G1, 1170MiB"})
  void heapCollectorAndCachesFollowTheMemory(
      String memory, long heapMib, String collector, String cache) throws Exception {
    String printed =
        Shell.run(
            "env BROKER_MEMORY=%s BROKER_JAVA_OPTS=-XX:+PrintCommandLineFlags %s --show-config"
                .formatted(memory, DEV));

    assertThat(printed)
        .contains("-XX:MaxHeapSize=" + (heapMib << 20), "-XX:+Use" + collector + "GC")
        .contains("store.blockCacheBytes = " + cache, "delivery.tailBytes = " + cache);
  }

  /** Waits until the node is ready, and returns the beginning of a command for it. */
  private static String brokerctl(Shell node) throws IOException {
    await()
        .atMost(Duration.ofMinutes(2))
        .until(() -> READY.matcher(node.printed()).find() || !node.isRunning());
    Matcher ready = READY.matcher(node.printed());
    assertThat(ready.find()).as(node.printed()).isTrue();
    return "bin/brokerctl --server " + ready.group(1) + " ";
  }
}
