package org.raftbroker.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A failure names its seed. Replay it with {@code ./test --simulate SEED}. */
@Tag("simulation")
final class SimulationTest {
  private static final int ALL_SEEDS = 1_000;
  private static final int SEEDS = Integer.getInteger("simulation.seeds", ALL_SEEDS);

  @Test
  void aSeedGivesTheSameTraceAgainAndAnotherSeedAnother() {
    List<String> digests = Simulate.run(1, 10).map(Simulation.Result::digest).toList();

    assertThat(Simulate.run(1, 10).map(Simulation.Result::digest)).isEqualTo(digests);
    assertThat(digests).doesNotHaveDuplicates();
  }

  @Test
  void onlyTheKnownDefectsBreakPromises() {
    List<Simulation.Result> results = Simulate.run(1, SEEDS).toList();

    assertThat(Simulate.failures(results.stream())).isEmpty();
    if (SEEDS >= ALL_SEEDS) {
      assertThat(results.stream().flatMap(result -> result.knownDefects().stream()).distinct())
          .as("a defect that no seed shows must leave the list")
          .containsExactlyInAnyOrder(KnownDefect.values());
    }
  }
}
