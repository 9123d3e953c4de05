package org.raftbroker.systemtests.storage;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.disk.BitFlips;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.OwnCluster;

@Tag("system")
@Tag("slow")
class BitFlipTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  private static final String LOG = "raft/*/current/log_*";
  private static final String VOTE = "raft/*/current/raft-meta";
  private static final String MANIFEST = "store/*/*/MANIFEST-*";
  private static final String TABLE = "store/*/*/*.sst";

  /** The number of bit flips in SST files; enough to corrupt data that is read again soon. */
  private static final int TABLE_FLIPS = 40;

  private static final String NOTICED = "replica taken out of service";

  /** Forces reads from SST files by combining frequent snapshots with little memory. */
  private static final String SETTINGS =
      """
      raft:
        logMemoryBytes: 16MiB
        snapshotEveryBytes: 1MiB
      delivery:
        tailBytes: 256KiB
      """;

  @RegisterExtension final OwnCluster own = new OwnCluster();
  @TempDir Path directory;

  @Test
  void rebuildsCorruptReplicasWithoutDataLoss(TestReporter reporter) throws InterruptedException {
    BitFlips flips = new BitFlips(1);
    LocalCluster cluster = own.start(ClusterSpec.DEFAULT.withSettings(SETTINGS), directory);
    BrokerProcess stopped = cluster.node(1);
    BrokerProcess running = cluster.node(2);
    LoadPlan plan = LoadPlan.mixed("bit-flips").withBodyBytes(20_000);
    try (Load load = Load.start(plan, cluster.clients(), 1)) {
      load.awaitAcknowledged(300, TIMEOUT);

      stopped.kill();
      for (String files : List.of(LOG, VOTE, MANIFEST)) {
        reporter.publishEntry("stopped", flips.flip(stopped.place().dataDirectory(), files));
      }
      cluster.restart(1);
      cluster.awaitAllReplicas();
      load.awaitAcknowledged(100, TIMEOUT);

      for (int i = 0; i < TABLE_FLIPS; i++) {
        reporter.publishEntry("running", flips.flip(running.place().dataDirectory(), TABLE));
      }
      load.awaitAcknowledged(100, TIMEOUT);

      FinalChecks.verify(load, reporter);
      assertThat(stopped.log()).contains(NOTICED);
      assertThat(running.log()).contains(NOTICED);
    }
  }
}
