package org.raftbroker.systemtests.failover;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.OwnCluster;

/** Tests that nodes find each other when their addresses change or cannot be resolved. */
@Tag("system")
@Tag("slow")
class AddressChangeTest {
  private static final Duration TIMEOUT = LocalCluster.START_TIMEOUT;

  @RegisterExtension final OwnCluster own = new OwnCluster();

  @Test
  void nodesMoveAloneAndTogetherAndFailOverWithoutDns(@TempDir Path directory) throws IOException {
    LocalCluster cluster =
        own.start(new ClusterSpec(3, 1, "security: {insecure: true}\n"), directory);
    List<BrokerProcess> nodes = List.of(cluster.node(1), cluster.node(2), cluster.node(3));
    assertThat(cluster.client(1).publish("orders", "first")).isEqualTo(1);

    try (PortBlock ports = PortBlock.reserve()) {
      cluster.node(3).kill();
      edit(cluster.node(3), ":" + cluster.node(3).place().raftPort(), ":" + ports.port(1));
      edit(cluster.node(3), ":" + cluster.node(3).place().grpcPort(), ":" + ports.port(2));
      cluster.restart(3);

      // Node 3 returns to its first gRPC port, and all nodes get new Raft ports and a host name.
      cluster.killAll();
      Path hosts = Files.writeString(directory.resolve("hosts"), "127.0.0.1 brokers.test\n");
      edit(cluster.node(3), ":" + ports.port(2), ":" + cluster.node(3).place().grpcPort());
      edit(cluster.node(3), ":" + ports.port(1), ":" + cluster.node(3).place().raftPort());
      for (BrokerProcess node : nodes) {
        edit(node, ":" + node.place().raftPort(), ":" + ports.port(3 + nodes.indexOf(node)));
        edit(node, "127.0.0.1", "brokers.test");
        node.environment().put("JDK_JAVA_OPTIONS", "'-Djdk.net.hosts.file=" + hosts + "'");
      }
      cluster.restoreAllNodes();
      cluster.awaitSpreadOver(3);

      Files.writeString(hosts, "");
      // Outlast the idle connections, so that the election needs new ones.
      Awaitility.await("DNS is down")
          .during(Duration.ofSeconds(10))
          .atMost(TIMEOUT)
          .until(() ->
              nodes.stream().allMatch(node -> node.log().contains("keeping its last IP address")));
      cluster.killLeader(0);

      int leader = cluster.leaderOf(0);
      assertThat(cluster.client(leader).publish("orders", "second")).isEqualTo(2);
      Awaitility.await("the lost replica is reported")
          .atMost(TIMEOUT)
          .untilAsserted(() -> {
            assertThat(cluster.node(leader).httpBody("/metrics"))
                .containsPattern("type=\"UNDER_REPLICATED\"} 1");
            assertThat(cluster.node(leader).log()).contains("member is unreachable");
          });
    }
  }

  private static void edit(BrokerProcess node, String before, String after) throws IOException {
    String config = Files.readString(node.configFile());
    assertThat(config).contains(before);
    Files.writeString(node.configFile(), config.replace(before, after));
  }
}
