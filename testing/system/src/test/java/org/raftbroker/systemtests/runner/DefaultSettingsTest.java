package org.raftbroker.systemtests.runner;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.systemtests.runner.FaultInjectionTest.run;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;

/** Injects faults into nodes that have the default settings and JVM options. */
@Tag("system")
@Tag("slow")
@Isolated // the JIT compilers need both CPUs
class DefaultSettingsTest {
  /** Removes the options that make the nodes of other tests start faster. */
  private static final String RUNNER =
      "env -u BROKER_JAVA_OPTS -u BROKER_NODE_WARMUP ./dev faults ";

  @Test
  void embeddedStorageSurvivesUpgradesAndFaults() throws Exception {
    assertThat(run(RUNNER + "--preset embedded"))
        .contains("partition=2, power-during-split=1, rollback=1, upgrade=1");
  }

  @Test
  void databasesSurviveFaultsAndDiskLoss() throws Exception {
    assertThat(run(RUNNER + "--preset databases"))
        .contains("postgres-failover=1", "recovered from disks-lost");
  }
}
