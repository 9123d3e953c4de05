package org.raftbroker.storage;

import java.util.Comparator;

/**
 * A position between two messages in a shard's publish order; the same on every replica. Positions
 * are ordered by time first, so that a position remains meaningful after the journal has dropped
 * its entry.
 *
 * @param timeMillis log time of the entry
 * @param offset the number of the entry's messages that precede this position
 */
public record JournalPosition(long timeMillis, long logIndex, int offset)
    implements Comparable<JournalPosition> {
  private static final Comparator<JournalPosition> ORDER =
      Comparator.comparingLong(JournalPosition::timeMillis)
          .thenComparingLong(JournalPosition::logIndex)
          .thenComparingInt(JournalPosition::offset);

  /** Returns the position just before all messages with the given timestamp. */
  public static JournalPosition at(long timeMillis) {
    return new JournalPosition(timeMillis, 0, 0);
  }

  /** Returns this position advanced by the given number of messages within the same entry. */
  public JournalPosition plus(long messages) {
    return new JournalPosition(timeMillis, logIndex, offset + (int) messages);
  }

  /** Returns the later of two positions. */
  public JournalPosition atLeast(JournalPosition other) {
    return compareTo(other) >= 0 ? this : other;
  }

  @Override
  public int compareTo(JournalPosition other) {
    return ORDER.compare(this, other);
  }
}
