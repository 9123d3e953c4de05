package org.raftbroker.systemtests.runner;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.Shell;

/** Runs one shortened round of {@code testing/run --preset production}. */
@Tag("system")
@Tag("slow")
@Isolated // its 14 processes need both CPUs
class ProductionTest {
  @Test
  void recommendedDeploymentSurvivesFaultsAndShardSplit() throws Exception {
    var unused = Envoy.programOrSkip();

    String printed =
        Shell.run(
            "testing/run --preset production --rounds 1 --interval 1 --forget-after 0 --rate 2 --job-rate 5"
                + " --faults kill,kill-cassandra,postgres-failover,cassandra-outage --operations split");

    assertThat(printed)
        .contains(
            "steps {cassandra-outage=1, kill=1, kill-cassandra=1, postgres-failover=1, split=1}");
  }
}
