package org.raftbroker.systemtests.operations;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.OwnCluster;
import org.raftbroker.systemtests.support.Shell;

/** Tests six nodes in three zones: n1 and n2 in the first, n3 and n4 in the second, and so on. */
@Tag("system")
@Tag("slow")
class ZoneFailureTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);
  private static final Duration MAX_STALL = Duration.ofSeconds(10);

  @RegisterExtension final OwnCluster clusters = new OwnCluster();

  @Test
  void survivesTheLossOfAZoneWithThreeAndFiveReplicas(
      @TempDir Path directory, TestReporter reporter) throws IOException, InterruptedException {
    // The settings continue the node section of the configuration file.
    LocalCluster cluster =
        clusters.startEach(
            new ClusterSpec(6, 2, ""), directory, n -> "  zone: z%s\n".formatted((n + 1) / 2));
    ctl(cluster, "drain n6");
    cluster.awaitSpreadOver(5);
    assertThat(ctl(cluster, "")).contains("zones: z1 (n1, n2), z2").doesNotContain("lose quorum");

    LoadPlan plan = LoadPlan.mixed("zones").withMessagesPerSecond(20);
    try (Load load = Load.start(plan, cluster.clients(), 12)) {
      load.awaitAcknowledged(100, TIMEOUT);
      loseNodes(cluster, load, 1, 2);

      assertThat(ctl(cluster, "replicas 5")).contains("the replication factor is 5");
      assertThat(replicas(cluster)).isEqualTo(10);
      loseNodes(cluster, load, 3, 4);

      cluster.awaitSpreadOver(5);
      ctl(cluster, "replicas 3 --yes");
      cluster.awaitSpreadOver(5);
      assertThat(replicas(cluster)).isEqualTo(6);
      FinalChecks.verify(load, reporter);
    }

    ctl(cluster, "drain n5");
    assertThat(ctl(cluster, "")).contains("will lose quorum");
  }

  private static void loseNodes(LocalCluster cluster, Load load, int... nodes) {
    IntStream.of(nodes).forEach(n -> cluster.node(n).kill());
    Awaitility.await("every shard accepts publishes")
        .atMost(MAX_STALL)
        .ignoreExceptionsInstanceOf(StatusRuntimeException.class)
        .until(() ->
            IntStream.range(0, 8).allMatch(i -> cluster.client(5).publish("probe." + i, "") > 0));
    load.awaitAcknowledged(100, TIMEOUT);
    IntStream.of(nodes).forEach(n -> cluster.node(n).start());
    IntStream.of(nodes).forEach(n -> cluster.node(n).awaitReady(LocalCluster.START_TIMEOUT));
  }

  private static int replicas(LocalCluster cluster) {
    return IntStream.rangeClosed(1, cluster.size()).map(n -> cluster.replicas(n).size()).sum();
  }

  private static String ctl(LocalCluster cluster, String command)
      throws IOException, InterruptedException {
    return Shell.run(
        "bin/brokerctl --timeout 1m --server 127.0.0.1:%s cluster %s"
            .formatted(cluster.node(5).place().grpcPort(), command));
  }
}
