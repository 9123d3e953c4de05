package org.raftbroker.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** Runs seeded simulations. Replay a failed seed with {@code ./dev simulate [--control] SEED}. */
final class SimulationTest {
  @Test
  void dataPlaneKeepsItsGuaranteesOnEveryPath() {
    assertThat(simulate(Plane.DATA, 8)).containsAll(Plane.DATA.paths());
  }

  @Test
  void controlPlaneKeepsItsGuarantees() {
    simulate(Plane.CONTROL, 4);
  }

  /** Regression test: the scan waited for the archive, which stopped the simulation for good. */
  @Test
  void patternScanReadsTheArchive() {
    assertThat(Simulate.failures(Simulate.run(Plane.DATA, 304, 304))).isEmpty();
  }

  @ParameterizedTest(name = "{1}")
  @CsvSource({
    "92351345, one voter stalls through a split and another becomes corrupt",
    "710557, a full disk shortens the log of a leader",
    "710570, an election ends before the next leadership check",
    "237599556, a leader sends part of the log that its predecessor has purged"
  })
  void controlPlaneKeepsItsGuaranteesInRareCases(long seed, String description) {
    assertThat(Simulate.failures(Simulate.run(Plane.CONTROL, seed, seed)))
        .as(description)
        .isEmpty();
  }

  @Tag("slow")
  @ParameterizedTest
  @EnumSource
  void guaranteesHoldOnEveryPathWithMoreSeeds(Plane plane) {
    assertThat(simulate(plane, 60)).containsAll(plane.paths());
  }

  /**
   * Checks that the first seeds pass, and that a seed determines its trace. Returns the paths that
   * they took.
   */
  private static Set<Enum<?>> simulate(Plane plane, int seeds) {
    List<Simulation.Result> results = Simulate.run(plane, 1, seeds).toList();
    int repeated = Math.max(2, seeds / 8); // even seeds have event-sourced writers

    assertThat(Simulate.failures(results.stream())).isEmpty();
    assertThat(results).extracting(Simulation.Result::digest).doesNotHaveDuplicates();
    assertThat(Simulate.run(plane, 1, repeated)).isEqualTo(results.subList(0, repeated));
    return results.stream().flatMap(result -> result.paths().stream()).collect(Collectors.toSet());
  }
}
