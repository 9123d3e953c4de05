package org.raftbroker.systemtests.failover;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.SharedCluster;

@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class NodesKilledTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  @Test
  void leaderKilledUnderLoadLosesNothing(LocalCluster cluster, TestReporter reporter)
      throws InterruptedException {
    try (Load load = Load.start(LoadPlan.mixed("leader-killed"), cluster.clients(), 1)) {
      load.awaitAcknowledged(100, TIMEOUT);

      int killed = cluster.killLeader(0);
      load.awaitAcknowledged(100, TIMEOUT);

      assertThat(load.disconnectedSubscribers())
          .as("subscribers that lost their stream with a node that was not killed")
          .allMatch(name -> name.contains(cluster.node(killed).id()));
      cluster.restart(killed);
      load.awaitAcknowledged(100, TIMEOUT);
      FinalChecks.verify(load, reporter);
    }
  }

  @Test
  void killingAllNodesUnderLoadLosesNoMessages(LocalCluster cluster, TestReporter reporter)
      throws InterruptedException {
    try (Load load = Load.start(LoadPlan.mixed("all-killed"), cluster.clients(), 2)) {
      load.awaitAcknowledged(100, TIMEOUT);

      cluster.killAll();
      cluster.restoreAllNodes();

      load.awaitAcknowledged(100, TIMEOUT);
      FinalChecks.verify(load, reporter);
    }
  }

  /**
   * Regression test: a node crash-looped if the log entries since its latest snapshot, which it
   * reads at startup, did not fit in memory.
   */
  @Test
  void nodesRestartWithALogLargerThanMemory(LocalCluster cluster) {
    ByteString body = ByteString.copyFrom(new byte[4 << 20]);
    for (int id = 1; id <= 5; id++) {
      for (int subject = 0; subject < 12; subject++) {
        PublishRequest request =
            PublishRequest.newBuilder().setSubject("long-log." + subject).setBody(body).build();
        assertThat(cluster.client(1).broker(TIMEOUT).publish(request).getId()).isEqualTo(id);
      }
    }

    cluster.killAll();
    cluster.restoreAllNodes();

    assertThat(cluster.client(2).publish("long-log.0", "goes on")).isEqualTo(6);
  }
}
