package org.raftbroker.storage;

import java.util.Comparator;

/**
 * A place between two messages in the order in which a shard published them; the same on every
 * replica. Time comes first, so that a position also has a meaning after the journal has dropped
 * it.
 *
 * @param timeMillis log time of the entry
 * @param offset how many messages of the entry are before it
 */
public record JournalPosition(long timeMillis, long logIndex, int offset)
    implements Comparable<JournalPosition> {
  private static final Comparator<JournalPosition> ORDER =
      Comparator.comparingLong(JournalPosition::timeMillis)
          .thenComparingLong(JournalPosition::logIndex)
          .thenComparingInt(JournalPosition::offset);

  /** Returns the position before all messages of a millisecond. */
  public static JournalPosition at(long timeMillis) {
    return new JournalPosition(timeMillis, 0, 0);
  }

  /** Returns the position after more messages of the same entry. */
  public JournalPosition plus(long messages) {
    return new JournalPosition(timeMillis, logIndex, offset + (int) messages);
  }

  /** Returns the later one of two positions. */
  public JournalPosition atLeast(JournalPosition other) {
    return compareTo(other) >= 0 ? this : other;
  }

  @Override
  public int compareTo(JournalPosition other) {
    return ORDER.compare(this, other);
  }
}
