package org.raftbroker.storage.cassandra;

import java.util.LinkedHashMap;
import java.util.Map;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.RangeSize;

/**
 * The sizes of recently read frames, by subject. They are used to estimate how many rows the next
 * read should request if its {@link RangeSize} is unknown, because Cassandra limits responses by
 * rows, not by bytes. Thread-safe.
 */
final class FrameSizes {
  private static final int MAX_SUBJECTS = 10_000;

  /** Limits a response to 16 MiB, even if the frames are suddenly much larger than before. */
  private static final int MAX_ROWS = 256;

  /** Keeps many reads from overshooting their estimates at the same time. */
  private static final int MIN_ROW_BYTES = Buckets.INLINE_BYTES / 8;

  /** The heap usage of the driver's objects for a row. */
  private static final int ROW_OVERHEAD_BYTES = 512;

  /** Frame size estimates by subject, in LRU order. Guarded by its own monitor. */
  private final Map<Subject, Integer> bytesBySubject = new LinkedHashMap<>(128, 0.75f, true);

  /** Returns how many rows to request. */
  int rows(Subject subject, long wantedBytes, RangeSize size) {
    long each = size.isKnown() ? size.averageBytes() : estimate(subject);
    int maxRows = size.isKnown() ? Buckets.BUCKET_IDS : MAX_ROWS;
    // A few more rows than the average suggests are cheaper than a second query.
    long bytes = size.isKnown() ? wantedBytes + wantedBytes / 8 : wantedBytes;
    return (int) Math.max(1, Math.min(maxRows, (bytes + each - 1) / each));
  }

  /** Returns how much memory to reserve for a response. */
  long responseBytes(Subject subject, long rows, RangeSize size) {
    return size.isKnown()
        ? Math.min(size.maxBytes(), rows * Buckets.INLINE_BYTES) + rows * ROW_OVERHEAD_BYTES
        : rows * Math.max(MIN_ROW_BYTES, estimate(subject));
  }

  private int estimate(Subject subject) {
    synchronized (bytesBySubject) {
      return bytesBySubject.getOrDefault(subject, Buckets.INLINE_BYTES);
    }
  }

  /** Records the largest frame size in a response. The previous estimate decays by half. */
  void read(Subject subject, int largestFrameBytes) {
    synchronized (bytesBySubject) {
      int before = bytesBySubject.getOrDefault(subject, 0);
      bytesBySubject.put(subject, Math.max(1, Math.max(largestFrameBytes, before / 2)));
      if (bytesBySubject.size() > MAX_SUBJECTS) {
        bytesBySubject.remove(bytesBySubject.keySet().iterator().next());
      }
    }
  }
}
