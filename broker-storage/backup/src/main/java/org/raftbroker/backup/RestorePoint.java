package org.raftbroker.backup;

import java.time.Instant;
import java.util.List;

/**
 * What a restore produces. Nodes that restore the same point have the same data.
 *
 * @param backup the time of the backup
 * @param until up to which moment its log is applied
 */
public record RestorePoint(Instant backup, Instant until) {
  private static final String SEPARATOR = " until ";

  /** Returns whether a text is the result of {@link #toString}. */
  public static boolean isOne(String text) {
    return text.contains(SEPARATOR);
  }

  /** Parses the result of {@link #toString}. */
  public static RestorePoint parse(String text) {
    List<String> times = List.of(text.split(SEPARATOR, 2));
    return new RestorePoint(Instant.parse(times.get(0)), Instant.parse(times.get(1)));
  }

  @Override
  public String toString() {
    return backup + SEPARATOR + until;
  }
}
