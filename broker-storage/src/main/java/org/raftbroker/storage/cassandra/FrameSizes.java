package org.raftbroker.storage.cassandra;

import java.util.LinkedHashMap;
import java.util.Map;
import org.raftbroker.message.Subject;

/**
 * The sizes of recently read frames, by subject. They are used to estimate how many rows the next
 * read should request, because Cassandra limits responses by rows, not by bytes. Thread-safe.
 */
final class FrameSizes {
  private static final int MAX_SUBJECTS = 10_000;

  /** Frame size estimates by subject, in LRU order. Guarded by its own monitor. */
  private final Map<Subject, Integer> bytesBySubject = new LinkedHashMap<>(128, 0.75f, true);

  /**
   * Returns how many rows to request. If frame sizes change suddenly, this can overshoot by up to a
   * bucket.
   */
  int rows(Subject subject, long wantedBytes) {
    long each;
    synchronized (bytesBySubject) {
      each = bytesBySubject.getOrDefault(subject, Buckets.INLINE_BYTES);
    }
    return (int) Math.max(1, Math.min(Buckets.BUCKET_IDS, (wantedBytes + each - 1) / each));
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
