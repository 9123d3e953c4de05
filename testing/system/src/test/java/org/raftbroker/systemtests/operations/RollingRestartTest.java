package org.raftbroker.systemtests.operations;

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

@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class RollingRestartTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  /** The default shutdown.timeout, plus time for the JVM to exit. */
  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(25);

  @Test
  void retryablePublishesSucceedDuringRollingRestart(LocalCluster cluster, TestReporter reporter)
      throws InterruptedException {
    try (Load load = Load.start(LoadPlan.mixed("rolling"), cluster.clients(), 4)) {
      for (int n = 1; n <= cluster.size(); n++) {
        load.awaitAcknowledged(100, TIMEOUT);
        cluster.node(n).terminate();
        assertThat(cluster.node(n).awaitEnd(STOP_TIMEOUT))
            .as("exit code of %s after SIGTERM", cluster.node(n).id())
            .isZero();
        load.awaitAcknowledged(100, TIMEOUT);
        cluster.restart(n);
        cluster.awaitAllReplicas();
      }
      load.awaitAcknowledged(100, TIMEOUT);
      FinalChecks.verify(load, reporter);
    }
  }
}
