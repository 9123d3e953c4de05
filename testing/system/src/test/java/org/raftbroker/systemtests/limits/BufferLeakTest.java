package org.raftbroker.systemtests.limits;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.soak.Usage;
import org.raftbroker.systemtests.support.OwnCluster;

/** Runs a node with Netty's leak detector tracking every buffer, and expects no leaks. */
@Tag("system")
@Tag("slow")
class BufferLeakTest {
  private static final int MESSAGES = 200;
  private static final int WATCHERS = 6;
  private static final int COLLECTIONS = 3;
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  @RegisterExtension final OwnCluster own = new OwnCluster();

  @Test
  void closingTheConsoleMidStreamLeaksNoBuffers(@TempDir Path directory) throws IOException {
    LocalCluster cluster = own.start(new ClusterSpec(1, 1, ""), directory);
    for (int i = 0; i < MESSAGES; i++) {
      cluster.client(1).publish("orders", "x".repeat(16 << 10));
    }
    BrokerProcess node = cluster.node(1);
    node.kill();
    String options = System.getenv().getOrDefault("BROKER_JAVA_OPTS", "");
    node.environment()
        .put("BROKER_JAVA_OPTS", options + " -Dio.netty.leakDetection.level=paranoid");
    cluster.restart(1);

    for (int i = 0; i < WATCHERS; i++) {
      watchBriefly(node);
    }
    Awaitility.await("the subscriptions end")
        .atMost(TIMEOUT)
        .until(() -> !node.httpBody("/api/subscriptions").contains("orders"));
    for (int i = 0; i < COLLECTIONS; i++) {
      Usage.of(node); // forces a garbage collection
      node.httpBody("/healthz"); // leaks are reported on the next buffer allocation
    }

    assertThat(node.log()).doesNotContain("LEAK");
  }

  private static void watchBriefly(BrokerProcess node) throws IOException {
    String host = node.place().clientHost();
    try (Socket page = new Socket(host, node.place().httpPort())) {
      page.setSoTimeout((int) TIMEOUT.toMillis());
      String request = "GET /api/watch?subject=orders&fromId=1 HTTP/1.1\r\nHost: %s\r\n\r\n";
      page.getOutputStream().write(request.formatted(host).getBytes(StandardCharsets.US_ASCII));
      assertThat(new String(page.getInputStream().readNBytes(4 << 10), StandardCharsets.UTF_8))
          .contains("event: message");
    }
  }
}
