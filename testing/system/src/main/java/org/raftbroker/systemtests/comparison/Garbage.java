package org.raftbroker.systemtests.comparison;

import java.util.regex.Pattern;

/** What JVMs have allocated, and how long their collectors have paused them; NaN if unknown. */
record Garbage(double allocatedBytes, double pausedSeconds) {
  static final Garbage NONE = new Garbage(0, 0);
  static final Garbage UNKNOWN = new Garbage(Double.NaN, Double.NaN);

  /** Returns a JVM's totals from its Prometheus metrics. */
  static Garbage of(String metrics) {
    // The counter advances only at a collection, and later allocations are still in the eden space.
    return new Garbage(
        sum(metrics, "jvm_gc_memory_allocated_bytes_total")
            + sum(metrics, "jvm_memory_used_bytes\\{.*Eden.*"),
        sum(metrics, "jvm_gc_pause_seconds_sum.*"));
  }

  private static double sum(String metrics, String series) {
    return metrics
        .lines()
        .filter(Pattern.compile(series + " \\S+").asMatchPredicate())
        .mapToDouble(line -> Double.parseDouble(line.substring(line.lastIndexOf(' '))))
        .sum();
  }

  Garbage plus(Garbage other) {
    return new Garbage(allocatedBytes + other.allocatedBytes, pausedSeconds + other.pausedSeconds);
  }

  /** Returns a share of the increase since an earlier reading. */
  Garbage since(Garbage before, double share) {
    return new Garbage(
        share * (allocatedBytes - before.allocatedBytes),
        share * (pausedSeconds - before.pausedSeconds));
  }
}
