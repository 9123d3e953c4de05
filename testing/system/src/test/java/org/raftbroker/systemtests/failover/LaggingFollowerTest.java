package org.raftbroker.systemtests.failover;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.OwnCluster;

/** Tests a follower that was down for so long that the log entries it needs were compacted. */
@Tag("system")
@Tag("slow")
class LaggingFollowerTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  /**
   * Enough snapshots for the leader to delete the log segments that the follower needs. Snapshots
   * are taken every 2 MiB, and segments are smaller than 3 MiB.
   */
  private static final int SNAPSHOTS_BEHIND = 4;

  private static final String SMALL_LOG =
      """
      raft:
        logMemoryBytes: 16MiB
        snapshotEveryBytes: 2MiB
      """;

  @RegisterExtension final OwnCluster own = new OwnCluster();
  @TempDir Path directory;

  @Test
  void followerBehindTheCompactedLogIsRebuiltFromASnapshot(TestReporter reporter)
      throws InterruptedException {
    ClusterSpec oneShard = new ClusterSpec(3, 1, SMALL_LOG);
    LocalCluster cluster = own.start(oneShard, directory);
    LoadPlan large = LoadPlan.mixed("lagging").withBodyBytes(8_000).withMessagesPerSecond(15);
    try (Load load = Load.start(large, cluster.clients(), 5)) {
      load.awaitAcknowledged(100, TIMEOUT);
      int leader = cluster.leaderOf(0);
      int follower = leader % cluster.size() + 1;
      long knownToFollower = replica(cluster, leader).getCommitIndex();
      cluster.node(follower).kill();

      int snapshotsBefore = snapshotsTaken(cluster, leader);
      Awaitility.await("snapshots far past what the follower has")
          .atMost(TIMEOUT)
          .until(
              () ->
                  replica(cluster, leader).getSnapshotIndex() > knownToFollower
                      && snapshotsTaken(cluster, leader) > snapshotsBefore + SNAPSHOTS_BEHIND);
      cluster.restart(follower);
      Awaitility.await("the follower has been sent a snapshot")
          .atMost(TIMEOUT)
          .until(() -> cluster.node(follower).log().contains("store restored from snapshot"));

      load.awaitAcknowledged(100, TIMEOUT);
      FinalChecks.verify(load, reporter);
      assertThat(replica(cluster, follower).getProblem()).isEmpty();
    }
  }

  private static int snapshotsTaken(LocalCluster cluster, int n) {
    return cluster.node(n).log().split("snapshot taken").length - 1;
  }

  private static Replica replica(LocalCluster cluster, int n) {
    return cluster.replica(n, 0).orElse(Replica.getDefaultInstance());
  }
}
