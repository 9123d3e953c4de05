package org.raftbroker.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Runs seeded simulations. Replay a failed seed with {@code ./test --simulate SEED}. */
@Tag("simulation")
final class SimulationTest {
  private static final int SEEDS = Integer.getInteger("simulation.seeds", 1_000);

  @Test
  void traceIsDeterminedByTheSeed() {
    List<String> digests = Simulate.run(1, 10).map(Simulation.Result::digest).toList();

    assertThat(Simulate.run(1, 10).map(Simulation.Result::digest)).isEqualTo(digests);
    assertThat(digests).doesNotHaveDuplicates();
  }

  @Test
  void guaranteesHoldForAllSeeds() {
    assertThat(Simulate.failures(Simulate.run(1, SEEDS))).isEmpty();
  }
}
