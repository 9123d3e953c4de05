package org.raftbroker.systemtests.failover;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.UncheckedIOException;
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

  /** Compressible, so that the log soon costs more than a snapshot. */
  private static final String FILLER = "x".repeat(512 << 10);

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
      cluster.node(follower).kill();
      // The follower may also have entries that were not committed yet.
      long lastKnown = replica(cluster, leader).getCommitIndex() + 10;

      Awaitility.await("the leader has given up the entries that the follower lacks")
          .atMost(TIMEOUT)
          .ignoreException(UncheckedIOException.class) // a file was deleted while it was listed
          .until(() -> {
            cluster.client(leader).publish("filler", FILLER);
            return cluster.node(leader).firstLogIndex(0) > lastKnown + 1;
          });
      cluster.restart(follower);
      Awaitility.await("the follower has been sent a snapshot")
          .atMost(TIMEOUT)
          .until(() -> cluster.node(follower).log().contains("store restored from snapshot"));

      load.awaitAcknowledged(100, TIMEOUT);
      FinalChecks.verify(load, reporter);
      assertThat(replica(cluster, follower).getProblem()).isEmpty();
    }
  }

  private static Replica replica(LocalCluster cluster, int n) {
    return cluster.replica(n, 0).orElse(Replica.getDefaultInstance());
  }
}
