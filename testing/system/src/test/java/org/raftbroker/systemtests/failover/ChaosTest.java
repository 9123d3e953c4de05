package org.raftbroker.systemtests.failover;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.systemtests.support.Shell;

/** Short runs of the presets {@code chaos} and {@code workers} of {@code testing/run}. */
@Tag("system")
@Tag("slow")
class ChaosTest {
  @Test
  void nodeKillsCauseNoLossDuplicationOrReordering() throws Exception {
    // Publish stalls depend on other load on the machine, so use a generous limit.
    Shell.run("testing/run --preset chaos --seconds 20 --interval 2 --max-stall 20");
  }

  @Test
  void groupGuaranteesHoldWhileWorkersAndANodeAreKilled() throws Exception {
    Shell.run("testing/run --preset workers --rounds 1 --job-rate 333 --workers 3 --shards 2");
  }
}
