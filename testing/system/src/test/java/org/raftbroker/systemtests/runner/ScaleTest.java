package org.raftbroker.systemtests.runner;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.systemtests.support.Shell.run;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.parallel.Isolated;

/** Runs {@code ./dev scale} in miniature, with small heaps and frequent snapshots. */
@Tag("system")
@Tag("slow")
@Isolated // the load needs both CPUs
@EnabledOnOs(OS.LINUX)
class ScaleTest {
  private static final String SCALE =
      "env BROKER_JAVA_OPTS='-Xmx128m -XX:TieredStopAtLevel=1' ./dev scale ";

  /**
   * Regression test: after a snapshot, the leader kept at most 2,000 entries for an absent
   * follower, which then received the whole store.
   */
  @Test
  void absentFollowerReceivesOnlyWhatItMissed() throws Exception {
    // On slow CPUs, a higher rate leaves the follower too little time to start and catch up.
    String options =
        "--steps absence --size 250MiB --absence 20 --rate 2000"
            + " --settings 'raft: {snapshotEveryBytes: 16MiB}'";

    assertThat(run(SCALE + options)).endsWith("steps [absence], findings 0: PASS");
  }

  /** Regression test: the leader kept 300 bytes of heap per entry until a transfer had ended. */
  @Test
  void heapsStayFlatDuringASlowTransfer() throws Exception {
    String options = "--long-transfer 60 --settings 'raft: {snapshotEveryBytes: 1MiB}'";

    assertThat(run(SCALE + options)).contains("entries/s").endsWith("findings 0: PASS");
  }
}
