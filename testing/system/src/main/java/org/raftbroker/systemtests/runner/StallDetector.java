package org.raftbroker.systemtests.runner;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** Detects a cluster that reports healthy while a workload is stalled. Callers supply the time. */
final class StallDetector {
  static final Duration STUCK_AFTER = Duration.ofSeconds(10);

  /** The time allowed after a recovery for leases to expire and clients to reconnect. */
  static final Duration GRACE = Duration.ofSeconds(30);

  private long progress = -1;
  private Duration advancedAt = Duration.ZERO;
  private @Nullable Duration healthySince;

  void progressed(long count, Duration now) {
    if (count > progress) {
      progress = count;
      advancedAt = now;
      healthySince = null;
    }
  }

  boolean isStuck(Duration now) {
    return now.minus(advancedAt).compareTo(STUCK_AFTER) >= 0;
  }

  /**
   * Records a health report, and returns whether the cluster has been reported healthy throughout a
   * stall of {@link #GRACE}.
   */
  boolean contradicts(boolean healthy, Duration now) {
    if (!healthy || !isStuck(now)) {
      healthySince = null;
      return false;
    }
    if (healthySince == null) {
      healthySince = now;
    }
    return now.minus(healthySince).compareTo(GRACE) >= 0;
  }
}
