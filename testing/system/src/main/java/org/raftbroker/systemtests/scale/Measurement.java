package org.raftbroker.systemtests.scale;

import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;

/**
 * The cost of one step.
 *
 * @param storeBytes the size of the store before the step
 * @param duration for a node that was stopped, the time from its start until it is in service
 * @param writtenBytes what the node wrote, or the backup sent. If several nodes receive data, the
 *     largest amount
 * @param missedBytes the bodies published from a node's stop until it is in service, or since the
 *     previous backup; 0 if the step copies the store
 * @param peak the highest memory usage of any node
 */
public record Measurement(
    ScaleStep step,
    long storeBytes,
    Duration duration,
    long writtenBytes,
    long missedBytes,
    Memory peak) {
  private static final String ROW = "%-18s %9s %8s %11s %10s %8s %13s %13s";
  private static final double HUNDRED_GIB = 100L << 30;

  public static String table(List<Measurement> rows) {
    return ROW.formatted(
            "step",
            "store MiB",
            "seconds",
            "written MiB",
            "missed MiB",
            "heap MiB",
            "anonymous MiB",
            "s per 100 GiB")
        + rows.stream().map(row -> "\n" + row.row()).collect(Collectors.joining());
  }

  private String row() {
    double seconds = duration.toMillis() / 1000.0;
    return ROW.formatted(
        step,
        storeBytes >> 20,
        String.format(Locale.ROOT, "%.1f", seconds),
        writtenBytes >> 20,
        step.copiesStore() ? "-" : missedBytes >> 20,
        peak.liveHeapBytes() >> 20,
        peak.anonymousBytes() >> 20,
        step.copiesStore() ? Math.round(seconds * HUNDRED_GIB / storeBytes) : "-");
  }
}
