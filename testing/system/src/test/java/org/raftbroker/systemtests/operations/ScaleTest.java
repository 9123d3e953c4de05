package org.raftbroker.systemtests.operations;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.scale.Balance;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * Grows a cluster with many shards. Run it with {@code -Dnodes=9 -Dshards=24} for a large cluster.
 */
@Tag("system")
@Tag("slow")
class ScaleTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);
  private static final ClusterSpec SPEC =
      new ClusterSpec(3, Integer.getInteger("shards", 6), "placement: {maxMoves: 4}");

  @Test
  void growingClusterBalancesReplicasAndLeaders(@TempDir Path directory, TestReporter reporter)
      throws InterruptedException {
    try (LocalCluster cluster =
        LocalCluster.start(SPEC, directory, TestLogs.directory("ScaleTest"))) {
      while (cluster.size() < Integer.getInteger("nodes", 4)) {
        cluster.add();
      }
      Balance balance = Balance.await(cluster);
      assertThat(Balance.spread(balance.replicas())).as("%s", balance).isLessThanOrEqualTo(1);

      List<NodeClient> nodes =
          IntStream.rangeClosed(1, cluster.size()).mapToObj(cluster::client).toList();
      try (Load load = Load.start(LoadPlan.mixed("scale").withMessagesPerSecond(20), nodes, 1)) {
        load.awaitAcknowledged(500, TIMEOUT);
        FinalChecks.verify(load, reporter);
      }
    }
  }
}
