package org.raftbroker.systemtests;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Short runs of {@code testing/chaos} and {@code testing/workers}, which judge their histories. */
@Tag("system")
@Tag("slow")
class ChaosTest {
  @Test
  void killedNodesLoseRepeatAndReorderNoMessage() throws Exception {
    // How long publishing pauses depends on the machine's other load, so the limit is loose here.
    Shell.run("testing/chaos --seconds 20 --kill-every 5 --max-stretch 20");
  }

  @Test
  void aGroupKeepsItsPromisesWhileWorkersAndANodeAreKilled() throws Exception {
    Shell.run("testing/workers --seconds 15 --messages 5000 --workers 3 --shards 2 --postgres");
  }
}
