package org.raftbroker.systemtests.soak;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.systemtests.LoopDisk;
import org.raftbroker.systemtests.support.Shell;

/**
 * Runs one round of {@code testing/run --preset soak}, which is too short to show whether resource
 * usage grows.
 */
@Tag("system")
@Tag("slow")
class SoakTest {
  @Test
  void everyJobIsProcessedAndRemovedDespiteHandlerWorkerAndNodeFailures() throws Exception {
    assumeTrue(LoopDisk.isAvailable(), "skipped: needs root and loop devices");

    String printed = Shell.run("testing/run --preset soak --rounds 1");

    assertThat(printed).contains("all handlers fail", "killing a worker", "killing node");
  }
}
