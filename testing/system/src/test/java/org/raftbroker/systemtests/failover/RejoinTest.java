package org.raftbroker.systemtests.failover;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.admin.ChangeClusterRequest;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.OwnCluster;
import org.raftbroker.systemtests.support.SharedCluster;

/** Tests a node that rejoins after missing cluster changes. */
@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class RejoinTest {
  private static final String SHARDS = "BROKER_CLUSTER_SHARDS";
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final int VICTIM = 3;

  @RegisterExtension final OwnCluster own = new OwnCluster();

  /**
   * Regression test: a node with a new disk reported ready immediately, so a rolling restart moved
   * on to the next node too early.
   */
  @Test
  void aNodeWithANewDiskIsReadyWhenAllItsReplicasVote(LocalCluster cluster) {
    for (int i = 0; i < 200; i++) {
      cluster.client(1).publish("coming-back." + i % 10, "x".repeat(50_000));
    }

    cluster.replaceDisk(VICTIM);

    assertThat(cluster.describe(VICTIM).getReplicasList())
        .hasSize(cluster.shards())
        .extracting(Replica::getRole)
        .isSubsetOf(Replica.Role.LEADER, Replica.Role.FOLLOWER, Replica.Role.CANDIDATE);
  }

  @Test
  void memberRemovedWhileDownRejoins(@TempDir Path directory) {
    LocalCluster cluster = own.start(ClusterSpec.DEFAULT, directory);
    String id = cluster.node(VICTIM).id();
    cluster.node(VICTIM).kill();
    cluster.add(); // the removal requires a replacement
    cluster
        .client(1)
        .admin(TIMEOUT)
        .changeCluster(ChangeClusterRequest.newBuilder().setRemove(id).build());
    Awaitility.await("it is no member any more")
        .atMost(TIMEOUT)
        .until(() -> cluster.describeCluster(1).getMembersCount() == cluster.size() - 1);

    cluster.restart(VICTIM);

    cluster.awaitSpreadOver(cluster.size());
    assertThat(cluster.client(VICTIM).publish("coming-back.removed", "x")).isEqualTo(1);
  }

  /** Regression test: the node was admitted and then routed subjects to the wrong shards. */
  @Test
  void nodeWithADifferentShardCountCannotJoin(LocalCluster cluster) {
    BrokerProcess node = cluster.node(VICTIM);
    node.kill();
    DirectoryTree.delete(node.place().dataDirectory());
    node.environment().put(SHARDS, Integer.toString(cluster.shards() + 1));
    int logBefore = node.log().length();

    node.start();

    Awaitility.await("the node says why it stays outside")
        .atMost(TIMEOUT)
        .until(() -> node.log().indexOf("request rejected by a member", logBefore) >= 0);
    assertThat(node.log().substring(logBefore)).contains("shards");
    assertThat(node.httpStatus("/readyz")).isNotEqualTo(200);
  }

  @AfterEach
  void restoreTheNumberOfShards(LocalCluster cluster) {
    BrokerProcess node = cluster.node(VICTIM);
    if (node.environment().remove(SHARDS) != null) {
      node.kill();
      DirectoryTree.delete(node.place().dataDirectory());
    }
  }
}
