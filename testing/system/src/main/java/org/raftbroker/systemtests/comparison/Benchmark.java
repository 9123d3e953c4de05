package org.raftbroker.systemtests.comparison;

import java.util.Arrays;
import java.util.List;
import java.util.Locale;

/** A measurement that produces one or more {@link Row}s. Benchmarks run in this order. */
public enum Benchmark {
  CALLERS(Workload.CALLERS, 3),
  LATENCY(Workload.STEADY_1000, 6),
  LARGE(Workload.STEADY_LARGE, 6),
  PEAK_512(Workload.OUTSTANDING_512, 1),
  PEAK_4096(Workload.OUTSTANDING_4096, 1),
  PEAK_SUBSCRIBERS(Workload.SUBSCRIBERS, 1),
  PEAK_1KIB(Workload.BODIES_1_KIB, 1),
  PEAK_16KIB(Workload.BODIES_16_KIB, 1),
  PEAK_KEYS(Workload.RANDOM_KEYS, 1),
  PEAK_SUBJECTS(Workload.MANY_SUBJECTS, 1),
  ARCHIVE_SUBJECT(Workload.OUTSTANDING_4096, 1),
  ARCHIVE_SUBJECTS(Workload.MANY_SUBJECTS, 1),
  REPLAY_SUBJECT(Workload.OUTSTANDING_4096, 1),
  REPLAY_WILDCARD(Workload.MANY_SUBJECTS, 1),
  REPLAY_INTERLEAVED(Workload.MANY_SUBJECTS, 1),
  STREAM_PUBLISH(Workload.WRITERS, 3),
  STREAM_APPEND(Workload.WRITERS, 3),
  STREAM_LOAD(Workload.WRITERS, 1),
  QUEUE_PEAK(Workload.MANY_SUBJECTS, 3),
  QUEUE_LATENCY(Workload.STEADY_1000, 3),
  COLD(Workload.STEADY_1000, 0),
  WRITES(Workload.STEADY_LARGE, 30),
  SUSTAINED(Workload.SUSTAINED, 0);

  @SuppressWarnings("ImmutableEnumChecker") // a record of primitives and an enum
  final Workload workload;

  /** The duration of a round, in multiples of {@link Plan#unit}; 0 if it does not scale. */
  final int units;

  Benchmark(Workload workload, int units) {
    this.workload = workload;
    this.units = units;
  }

  /** Returns the benchmark with this name, or all benchmarks of a group such as "replay". */
  public static List<Benchmark> named(String name) {
    List<Benchmark> matches =
        Arrays.stream(values())
            .filter(each -> name.equals("all") || (each + "-").startsWith(name + "-"))
            .toList();
    if (matches.isEmpty()) {
      throw new IllegalArgumentException(
          "unknown benchmark \"%s\"; known: %s".formatted(name, List.of(values())));
    }
    return matches;
  }

  boolean needsNewServers() {
    return this == COLD || this == WRITES || this == SUSTAINED;
  }

  /** Returns into how many slices a round is divided. The systems alternate after each slice. */
  int slices() {
    // Pauses would hide the flushes and compactions that determine the p99 of large bodies.
    return this == LARGE ? 1 : units;
  }

  public boolean appliesTo(Contender contender) {
    boolean isEmbedded = !contender.evictsAtOnce() && contender != Contender.PRODUCTION;
    return switch (this) {
      case CALLERS, LATENCY -> !contender.evictsAtOnce();
      case ARCHIVE_SUBJECT, ARCHIVE_SUBJECTS -> contender.evictsAtOnce();
      case REPLAY_SUBJECT -> contender != Contender.PRODUCTION;
      // With databases, a short, heavy load would only fill the archive backlog.
      default -> isEmbedded;
    };
  }

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT).replace('_', '-');
  }
}
