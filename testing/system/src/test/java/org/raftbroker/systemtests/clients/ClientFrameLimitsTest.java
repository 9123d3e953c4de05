package org.raftbroker.systemtests.clients;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.ClientDriver;
import org.raftbroker.systemtests.support.SharedCluster;

@Tag("system")
@Tag("slow")
@SharedCluster.Shape(
    nodes = 1,
    shards = 1,
    settings = "limits: {maxBodyBytes: 8KiB, maxBatchMessages: 20}")
class ClientFrameLimitsTest {
  @ParameterizedTest
  @ValueSource(strings = {"java", "go", "python", "python-blocking", "node"})
  void rejectedFrameFailsOnlyItsOversizedMessage(String language, LocalCluster cluster)
      throws InterruptedException {
    String oversized = "oversized." + language;
    try (ClientDriver client = ClientDriver.start(language)) {
      // Repeated, because the rejection of a client's first frame races with its next write.
      for (int i = 0; i < 10; i++) {
        client.connect("127.0.0.1:" + cluster.node(1).place().grpcPort());
        assertThat(client.ask("fire", "tiny", 500)).isEqualTo("ok");
      }

      // These sizes exceed the limits of a body, a request and the transport.
      for (int bytes : List.of(9 << 10, 3 << 20, 20 << 20)) {
        client.send("start", "small", 10, 5_000);
        client.send("start", oversized, 1, bytes);
      }
      client.send("start", "small", 10, 5_000);

      assertThat(client.await("finished small", 40)).containsOnly("true");
      assertThat(client.await("finished " + oversized, 3)).containsOnly("false");
      assertThat(client.publish(oversized, "a")).isEqualTo("1");
      assertThat(client.ask("close", "-")).isEqualTo("ok");
    }
  }
}
