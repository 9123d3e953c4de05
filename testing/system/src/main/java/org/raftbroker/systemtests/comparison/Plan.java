package org.raftbroker.systemtests.comparison;

import java.time.Duration;
import java.util.List;

/**
 * What to measure in one profile.
 *
 * @param seconds how long a peak rate is measured; the other durations are multiples of it
 * @param warmUpSeconds the limit on each system's warm-up for each benchmark
 * @param gigabytes the total size of the bodies that a sustained run stores
 */
public record Plan(
    Profile profile,
    List<Contender> contenders,
    List<Benchmark> benchmarks,
    int rounds,
    int seconds,
    int warmUpSeconds,
    int gigabytes) {
  Duration unit() {
    return Duration.ofSeconds(seconds);
  }

  List<Contender> contendersOf(Benchmark benchmark) {
    return contenders.stream().filter(benchmark::appliesTo).toList();
  }
}
