package org.raftbroker.cluster.leadership;

import java.time.Duration;
import java.util.Collection;
import java.util.Comparator;
import org.jspecify.annotations.Nullable;

/**
 * Detects a disk that stays much slower than those of its peers. On a follower, such a disk delays
 * nothing until another replica fails, so no other signal reveals it. Not thread-safe.
 */
public final class SlowDiskDetector {
  /** Below this latency, disks of different types may differ by any factor. */
  private static final long MIN_MILLIS = 25;

  /** Outlasts a flush or a compaction. */
  private static final Duration MIN_DURATION = Duration.ofSeconds(30);

  private boolean isSlow;
  private long slowSinceNanos;

  /**
   * Records a comparison, and returns a message if the disk has been slow for long enough.
   *
   * @param millis this disk's typical fsync latency
   * @param peers a follower's leader, or a leader's followers; empty if none has reported
   */
  public @Nullable String observe(long millis, Collection<Health> peers, long nanos) {
    slowSinceNanos = isSlow ? slowSinceNanos : nanos;
    Health fastest = peers.stream().min(Comparator.comparingLong(Health::delayMillis)).orElse(null);
    isSlow = fastest != null && millis >= MIN_MILLIS && fastest.isMuchFasterThan(millis);
    return fastest != null && isSlow && nanos - slowSinceNanos >= MIN_DURATION.toNanos()
        ? "an fsync takes %s ms on this node's disk, but %s ms on a peer's"
            .formatted(millis, fastest.delayMillis())
        : null;
  }
}
