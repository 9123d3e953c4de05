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

/**
 * Injects ever larger failures under one load. Unlike the runner's random order, this order shows
 * which streams each failure ends.
 */
@Tag("system")
@Tag("slow")
@SharedCluster.Usual
class NodeFailuresTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  @Test
  void pausedLeaderKilledLeaderAndFullCrashLoseNothing(LocalCluster cluster, TestReporter reporter)
      throws InterruptedException {
    try (Load load = Load.start(LoadPlan.mixed("failures"), cluster.clients(), 1)) {
      load.awaitAcknowledged(100, TIMEOUT);

      pauseLeader(cluster, load);
      killLeader(cluster, load);
      killAllWithALogLargerThanMemory(cluster, load);

      FinalChecks.verify(load, reporter);
    }
  }

  /** Resumes a deposed leader while it still considers itself the leader. */
  private static void pauseLeader(LocalCluster cluster, Load load) throws InterruptedException {
    int paused = cluster.leaderOf(0);
    cluster.node(paused).pause();
    assertThat(cluster.leaderOf(0)).isNotEqualTo(paused);
    load.awaitAcknowledged(100, TIMEOUT);
    cluster.node(paused).resume();
    load.awaitAcknowledged(100, TIMEOUT);

    assertThat(load.disconnectedSubscribers()).as("subscribers that lost their stream").isEmpty();
  }

  private static void killLeader(LocalCluster cluster, Load load) throws InterruptedException {
    int killed = cluster.killLeader(0);
    load.awaitAcknowledged(100, TIMEOUT);

    assertThat(load.disconnectedSubscribers())
        .as("subscribers that lost their stream with a node that was not killed")
        .allMatch(name -> name.contains(cluster.node(killed).id()));
    cluster.restoreAllNodes();
    load.awaitAcknowledged(100, TIMEOUT);
  }

  /**
   * Regression test: a node crash-looped if the log entries since its latest snapshot, which it
   * reads at startup, did not fit in memory.
   */
  private static void killAllWithALogLargerThanMemory(LocalCluster cluster, Load load)
      throws InterruptedException {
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

    load.awaitAcknowledged(100, TIMEOUT);
    assertThat(cluster.client(2).publish("long-log.0", "goes on")).isEqualTo(6);
  }
}
