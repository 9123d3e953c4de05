package org.raftbroker.systemtests.comparison;

import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;

/**
 * The result of a sustained run. Its rows cover fixed ranges, so runs of any length are comparable.
 *
 * @param steps consecutive samples, by the megabytes of bodies that were stored at their end
 */
record Growth(NavigableMap<Integer, Sample> steps) {
  /** Returns the rows whose range the run has completed. */
  Map<Row, Double> figures() {
    Map<Row, Double> figures = new EnumMap<>(Row.class);
    sustained().ifPresent(sample -> figures.putAll(Row.figures(Benchmark.SUSTAINED, sample)));
    if (early().isPresent() && late().isPresent()) {
      figures.put(
          Row.SUSTAINED_AT_10_GB,
          late().get().acknowledgedPerSecond() / early().get().acknowledgedPerSecond());
    }
    return figures;
  }

  /** Returns the compilers' share of the CPU time in the earliest range that a row covers. */
  double compilerShare() {
    Optional<Sample> earliest = late().isPresent() ? early() : sustained();
    return earliest.map(sample -> sample.cost().compilerShare()).orElse(0.0);
  }

  List<Turn.Point> curve() {
    return steps.entrySet().stream()
        .map(step ->
            new Turn.Point(step.getKey(), Math.round(step.getValue().acknowledgedPerSecond())))
        .toList();
  }

  private Optional<Sample> early() {
    return gigabyteUpTo(1500);
  }

  private Optional<Sample> sustained() {
    return gigabyteUpTo(4000);
  }

  private Optional<Sample> late() {
    return gigabyteUpTo(10_000);
  }

  private Optional<Sample> gigabyteUpTo(int megabytes) {
    return steps.containsKey(megabytes)
        ? steps.subMap(megabytes - 1000, false, megabytes, true).values().stream()
            .reduce(Sample::plus)
        : Optional.empty();
  }
}
