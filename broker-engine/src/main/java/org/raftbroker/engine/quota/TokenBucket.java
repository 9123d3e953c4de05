package org.raftbroker.engine.quota;

/**
 * A token bucket that holds one second's worth of tokens. It may go into debt, so that a request
 * larger than the bucket can still be admitted. Not thread-safe.
 */
final class TokenBucket {
  private double used;
  private long lastNanos;

  TokenBucket(long nowNanos) {
    this.lastNanos = nowNanos;
  }

  /**
   * Returns the time until the next request is allowed, or 0 if it is allowed now. A rate of 0
   * means no limit.
   */
  long waitMillis(long perSecond, long nowNanos) {
    used = perSecond == 0 ? 0 : Math.max(0, used - (nowNanos - lastNanos) / 1e9 * perSecond);
    lastNanos = nowNanos;
    return perSecond == 0 || used < perSecond
        ? 0
        : 1 + (long) ((used - perSecond) * 1000 / perSecond);
  }

  void use(long amount) {
    used += (double) amount;
  }
}
