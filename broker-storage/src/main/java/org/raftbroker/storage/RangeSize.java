package org.raftbroker.storage;

/**
 * What a node knows about the frames of an ID range. It lets the archive request many rows at once,
 * although Cassandra limits a response by rows and not by bytes.
 *
 * @param maxBytes an upper bound on the total size
 * @param averageBytes the approximate size of a frame; 0 if nothing is known
 */
public record RangeSize(long maxBytes, long averageBytes) {
  public static final RangeSize UNKNOWN = new RangeSize(Long.MAX_VALUE, 0);

  /** Returns the size of a range within at most this many messages of this total size. */
  public static RangeSize within(long bytes, long messages) {
    return new RangeSize(bytes, Math.max(1, bytes / Math.max(1, messages)));
  }

  public boolean isKnown() {
    return averageBytes > 0;
  }
}
