package org.raftbroker.systemtests.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.Duration;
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

/**
 * The leader's file system is frozen under load. Regression test: the leader kept sending
 * heartbeats, every publish failed, and all nodes reported that they were ready.
 */
@Tag("system")
@Tag("slow")
class HangingDiskTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  @TempDir Path directory;
  @RegisterExtension final OwnCluster own = new OwnCluster();
  @RegisterExtension final SmallDisks disks = new SmallDisks();

  @Test
  void followersTakeOverBeforeAPublishTimesOut(TestReporter reporter) throws InterruptedException {
    LocalCluster cluster =
        own.start(new ClusterSpec(3, 1, ""), directory, place -> disks.onOwnDisk(place, 1_000));
    try (Load load = Load.start(LoadPlan.mixed("hanging"), cluster.clients(), 11)) {
      await().atMost(TIMEOUT).until(() -> cluster.leaderOf(0) == 1); // the preferred leader
      load.awaitAcknowledged(100, TIMEOUT);

      disks.freeze(1);
      try {
        assertThat(cluster.client(2).publish("probe", "waits for the next leader")).isEqualTo(1);
        assertThat(cluster.client(3).publish("probe", "does not")).isEqualTo(2);
        assertThat(cluster.node(1).httpStatus("/readyz")).isEqualTo(503);
        assertThat(cluster.node(1).readiness()).contains("disk I/O has stalled");
        load.awaitAcknowledged(200, TIMEOUT);
        assertThat(cluster.node(2).httpStatus("/readyz")).isEqualTo(200);
      } finally {
        disks.thaw();
      }

      cluster.awaitAllReplicas();
      load.awaitAcknowledged(100, TIMEOUT);
      FinalChecks.verify(load, reporter);
    }
  }
}
