package org.raftbroker.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Runs seeded simulations. Replay a failed seed with {@code ./test --simulate [--control] SEED}.
 */
@Tag("simulation")
final class SimulationTest {
  private static final int FIRST_SEED = Integer.getInteger("simulation.firstSeed", 1);
  private static final int SEEDS = Integer.getInteger("simulation.seeds", 1_000);

  @ParameterizedTest
  @EnumSource
  void traceIsDeterminedByTheSeed(Plane plane) {
    List<String> digests = Simulate.run(plane, 1, 10).map(Simulation.Result::digest).toList();

    assertThat(Simulate.run(plane, 1, 10).map(Simulation.Result::digest)).isEqualTo(digests);
    assertThat(digests).doesNotHaveDuplicates();
  }

  @ParameterizedTest
  @EnumSource
  void guaranteesHoldForAllSeeds(Plane plane) {
    assertThat(Simulate.failures(Simulate.run(plane, FIRST_SEED, FIRST_SEED + SEEDS - 1L)))
        .isEmpty();
  }
}
