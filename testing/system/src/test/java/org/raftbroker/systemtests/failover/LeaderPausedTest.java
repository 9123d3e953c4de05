package org.raftbroker.systemtests.failover;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.SharedCluster;

/**
 * Tests a leader that is paused, deposed, and then resumed while it still considers itself the
 * leader. Clients must observe only a delay.
 */
@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class LeaderPausedTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  @Test
  void pausedLeaderResumesSafely(LocalCluster cluster, TestReporter reporter)
      throws InterruptedException {
    try (Load load = Load.start(LoadPlan.mixed("leader-paused"), cluster.clients(), 3)) {
      load.awaitAcknowledged(100, TIMEOUT);

      int paused = cluster.leaderOf(0);
      cluster.node(paused).pause();
      int successor = cluster.leaderOf(0);
      assertThat(successor).isNotEqualTo(paused);
      load.awaitAcknowledged(100, TIMEOUT);
      cluster.node(paused).resume();

      load.awaitAcknowledged(100, TIMEOUT);
      assertThat(load.disconnectedSubscribers()).as("subscribers that lost their stream").isEmpty();
      FinalChecks.verify(load, reporter);
    }
  }
}
