package org.raftbroker.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Runs seeded simulations. Replay a failed seed with {@code ./test --simulate [--control] SEED}.
 */
final class SimulationTest {
  private static final int SEEDS = Integer.getInteger("tests.seeds", 20);
  private static final int REPEATED_SEEDS = Math.max(2, SEEDS / 25);

  @ParameterizedTest
  @EnumSource
  void traceIsDeterminedByTheSeed(Plane plane) {
    List<String> digests =
        Simulate.run(plane, 1, REPEATED_SEEDS).map(Simulation.Result::digest).toList();

    assertThat(Simulate.run(plane, 1, REPEATED_SEEDS).map(Simulation.Result::digest))
        .isEqualTo(digests);
    assertThat(digests).doesNotHaveDuplicates();
  }

  @ParameterizedTest
  @EnumSource
  void guaranteesHoldForAllSeeds(Plane plane) {
    assertThat(Simulate.failures(Simulate.run(plane, 1, SEEDS))).isEmpty();
  }
}
