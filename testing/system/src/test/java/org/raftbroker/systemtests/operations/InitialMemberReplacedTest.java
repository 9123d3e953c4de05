package org.raftbroker.systemtests.operations;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * Replaces the disk of a cluster's only initial member. Regression test: the node bootstrapped a
 * second cluster and reused IDs. Uses static membership, so the node cannot discover its peers
 * through gossip.
 */
@Tag("system")
@Tag("slow")
class InitialMemberReplacedTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  @Test
  void initialMemberWithNewDiskRejoinsExistingCluster(@TempDir Path directory) {
    ClusterSpec spec = new ClusterSpec(1, 3, 1, "membership: {provider: static}\n");
    try (LocalCluster cluster =
        LocalCluster.start(spec, directory, TestLogs.directory("InitialMemberReplacedTest"))) {
      BrokerProcess initialMember = cluster.node(1);
      assertThat(cluster.client(1).publish("orders", "first")).isEqualTo(1);
      cluster.add();
      cluster.add();
      for (int n : List.of(2, 3)) {
        await()
            .atMost(TIMEOUT)
            .until(() -> cluster.node(n).log().contains("replica has caught up and is a voter"));
      }

      replaceDisk(initialMember);

      try (NodeClient client = cluster.newClient(1)) {
        assertThat(client.publish("orders", "second")).isEqualTo(2);
      }

      cluster.node(2).kill();
      cluster.node(3).kill();
      replaceDisk(initialMember);
      cluster.node(2).start();

      await().atMost(TIMEOUT).until(() -> initialMember.httpStatus("/readyz") == 503);
      assertThat(initialMember.readiness()).contains("members of an earlier cluster");
      assertThat(initialMember.httpBody("/metrics"))
          .contains("broker_foreign_nodes 1", "broker_condition{type=\"FOREIGN_NODE\"} 1");
    }
  }

  private static void replaceDisk(BrokerProcess node) {
    node.kill();
    DirectoryTree.delete(node.place().dataDirectory());
    node.start();
    node.awaitReady(TIMEOUT);
  }
}
