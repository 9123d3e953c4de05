package org.raftbroker.systemtests.operations;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.StatusRuntimeException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.admin.ChangeClusterRequest;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.history.SlowPublish;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.OwnCluster;

@Tag("system")
@Tag("slow")
class GrowAndShrinkTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  /** The number of nodes whose disk is replaced; five in the long version of the test. */
  private static final int REPLACED = Integer.getInteger("replacedNodes", 1);

  /**
   * Maximum time from a publish's first attempt to its acknowledgement, during all changes. The
   * goal is three seconds, but here two CPUs run five nodes, their clients and other tests' nodes,
   * so a second election round takes longer.
   */
  private static final Duration MAX_STALL =
      Duration.ofSeconds(Integer.getInteger("longestStallSeconds", 10));

  @RegisterExtension final OwnCluster clusters = new OwnCluster();

  @TempDir Path directory;

  @Test
  void scalesFromThreeNodesToFiveAndBackUnderLoad(TestReporter reporter)
      throws InterruptedException {
    LocalCluster cluster = clusters.start(ClusterSpec.DEFAULT, directory);
    LoadPlan plan = LoadPlan.mixed("grow").withMessagesPerSecond(20);
    try (Load load = Load.start(plan, cluster.clients(), 11)) {
      load.awaitAcknowledged(100, TIMEOUT);

      cluster.add();
      cluster.add();
      cluster.awaitSpreadOver(5);
      load.awaitAcknowledged(100, TIMEOUT);
      assertThat(cluster.client(4).publish("late", "from a node that came later")).isEqualTo(1);
      // Retry, because a new replica rejects fetches while it lags too far behind.
      Awaitility.await("fetch at another node that came later")
          .atMost(TIMEOUT)
          .ignoreExceptionsInstanceOf(StatusRuntimeException.class)
          .until(() -> fetch(cluster.client(5)).equals("from a node that came later"));

      // Iterate in descending order, so that the most important case is always tested: node 1 is an
      // initial member and stores the cluster map.
      for (int n = REPLACED; n >= 1; n--) {
        cluster.replaceDisk(n);
        cluster.awaitSpreadOver(5);
        load.awaitAcknowledged(100, TIMEOUT);
      }

      for (int n = 5; n >= 4; n--) {
        remove(cluster, "n" + n);
        cluster.awaitSpreadOver(n - 1);
        cluster.dropLast();
        load.awaitAcknowledged(100, TIMEOUT);
      }
      cluster.awaitAllReplicas();
      List<SlowPublish> slowest = load.slowestPublishes(20);
      reporter.publishEntry("slowest publish", slowest.get(0).toString());
      FinalChecks.verify(load, reporter);
      assertThat(slowest.get(0).took())
          .as(() -> slowest.stream().map(SlowPublish::toString).collect(joining("\n")))
          .isLessThan(MAX_STALL);
    }
  }

  private static String fetch(NodeClient node) {
    FetchRequest request = FetchRequest.newBuilder().setSubject("late").setId(1).build();
    return node.broker(TIMEOUT).fetch(request).getBody().toStringUtf8();
  }

  private static void remove(LocalCluster cluster, String id) {
    cluster
        .client(1)
        .admin(TIMEOUT)
        .changeCluster(ChangeClusterRequest.newBuilder().setRemove(id).build());
  }
}
