package org.raftbroker.storage.cassandra;

import java.util.LinkedHashMap;
import java.util.Map;
import org.raftbroker.message.Subject;

/**
 * A cache of the index rows known to exist in Cassandra, with their expiry. Known rows need not be
 * written again; a cache miss only costs an extra write. Thread-safe.
 */
final class IndexRows {
  /**
   * Maximum number of cached index rows, at about 150 bytes each. Enough for 20,000 concurrently
   * active subjects.
   */
  private static final int MAX_KNOWN = 40_000;

  /** The cached index rows, in LRU order. Guarded by its own monitor. */
  private final Map<Key, Life> knownByKey = new LinkedHashMap<>(1024, 0.75f, true);

  /** An index row key. The number identifies the bucket or the epoch. */
  record Key(Subject subject, boolean isEpoch, long number) {}

  /**
   * The first and the latest expiry written for an index row, in microseconds since the Unix epoch.
   */
  private record Life(long firstMicros, long untilMicros) {}

  /** Clears the cache, because Cassandra may have lost some of the index rows. */
  void forget() {
    synchronized (knownByKey) {
      knownByKey.clear();
    }
  }

  boolean covers(Key key, long expiryMicros) {
    synchronized (knownByKey) {
      Life lifetime = knownByKey.get(key);
      return lifetime != null && lifetime.untilMicros >= expiryMicros;
    }
  }

  /**
   * Returns the expiry to set on an index row that is needed until {@code expiryMicros}. If all
   * messages have the same lifetime, each new message needs the row a little longer. To avoid a
   * write per message, the expiry is extended by the time for which the bucket has been receiving
   * messages. The number of writes then grows logarithmically with that time, and the row outlives
   * the messages by no more than it took to fill the bucket.
   */
  long lifetime(Key key, long expiryMicros) {
    synchronized (knownByKey) {
      Life lifetime = knownByKey.get(key);
      if (lifetime == null || expiryMicros == Lifetime.NEVER_MICROS) {
        return expiryMicros;
      }
      long open = Math.max(0, expiryMicros - lifetime.firstMicros);
      return Math.min(expiryMicros + open, Lifetime.NEVER_MICROS - 1);
    }
  }

  void written(Key key, long untilMicros) {
    synchronized (knownByKey) {
      Life lifetime = knownByKey.get(key);
      knownByKey.put(
          key,
          lifetime == null
              ? new Life(untilMicros, untilMicros)
              : new Life(lifetime.firstMicros, Math.max(lifetime.untilMicros, untilMicros)));
      if (knownByKey.size() > MAX_KNOWN) {
        knownByKey.remove(knownByKey.keySet().iterator().next());
      }
    }
  }
}
