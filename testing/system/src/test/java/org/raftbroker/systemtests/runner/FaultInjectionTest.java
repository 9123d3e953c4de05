package org.raftbroker.systemtests.runner;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Shell;

/** Runs {@code ./dev faults} once for each set of faults that can share a cluster. */
@Tag("system")
@Tag("slow")
@Isolated // up to 14 processes need both CPUs
class FaultInjectionTest {

  @Test
  void nodeKillsWhileAClusterWithManyShardsGrows() throws Exception {
    assertThat(
            run(
                "./dev faults --preset chaos --rounds 1 --interval 2 --max-stall 20 --shards 6"
                    + " --faults kill,kill --operations grow --settings 'placement: {maxMoves: 4}'"))
        .contains("steps {grow=1, kill=2}");
  }

  /** Verifies leases, side effects and retention. One round is too short to detect leaks. */
  @Test
  void handlerWorkerAndLeaderFailures() throws Exception {
    assertThat(
            run(
                "./dev faults --preset soak --rounds 1 --interval 2 --shards 2 --job-rate 333"
                    + " --workloads exactly-once,retention"
                    + " --faults fail-handlers,kill-worker,kill-worker,kill-leader"))
        .contains("steps {fail-handlers=1, kill-leader=1, kill-worker=2}");
  }

  @Test
  void powerFailuresAlsoDuringSplits() throws Exception {
    assertThat(
            run(
                "./dev faults --preset split --clusters 1 --faults power,power-during-split --max-outage 120"))
        .contains("steps {power=2, power-during-split=2}");
  }

  @Test
  void recommendedDeployment() throws Exception {
    assertThat(
            run(
                "./dev faults --preset production --rounds 1 --interval 1 --forget-after 0 --rate 2 --job-rate 5"
                    + " --faults kill,kill-cassandra,postgres-failover,cassandra-outage --operations split"))
        .contains(
            "steps {cassandra-outage=1, kill=1, kill-cassandra=1, postgres-failover=1, split=1}");
  }

  /**
   * Returns the output of a run that has passed. A failure includes the output, with the random
   * seed.
   */
  static String run(String command) throws IOException, InterruptedException {
    try (Shell runner = Shell.start(command)) {
      int code = runner.awaitEnd();
      System.out.println(runner.printed());
      Program.skipUnless(
          code != Runner.EXIT_MISSING_PREREQUISITE,
          runner.printed().replace("cannot run: needs ", ""));
      runner.awaitSuccess();
      return runner.printed();
    }
  }
}
