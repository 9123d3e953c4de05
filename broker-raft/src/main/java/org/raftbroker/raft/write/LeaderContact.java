package org.raftbroker.raft.write;

import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;

/**
 * Tracks whether this node can publish to a shard, based on the leader's responses: whether the
 * leader is reachable and has disk space. Thread-safe.
 */
final class LeaderContact {
  private final LongSupplier nanoClock;

  // All guarded by "this".
  private boolean isProbing;
  private long probedNanos;
  private boolean hasResponse = true;
  private long silentSinceNanos;

  private volatile @Nullable BrokerException rejection;

  LeaderContact(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
    this.probedNanos = nanoClock.getAsLong() - TimeUnit.DAYS.toNanos(1);
  }

  /**
   * Starts a probe, unless another probe is in flight or started less than {@code periodMillis}
   * ago.
   */
  synchronized boolean beginProbe(long periodMillis) {
    long now = nanoClock.getAsLong();
    if (isProbing || now - probedNanos < TimeUnit.MILLISECONDS.toNanos(periodMillis)) {
      return false;
    }
    isProbing = true;
    probedNanos = now;
    if (hasResponse) {
      hasResponse = false;
      silentSinceNanos = now;
    }
    return true;
  }

  /**
   * Ends the probe. {@code rejection} is the error returned by the leader, or null if there was
   * none.
   */
  synchronized void endProbe(@Nullable BrokerException rejection) {
    isProbing = false;
    this.rejection = rejection;
  }

  /** Records that the leader has responded, or that the leader has changed. */
  synchronized void reset() {
    hasResponse = true;
  }

  /** Returns how long the leader has failed to respond to probes, in milliseconds. */
  synchronized long silentMillis() {
    return hasResponse
        ? 0
        : TimeUnit.NANOSECONDS.toMillis(nanoClock.getAsLong() - silentSinceNanos);
  }

  /** Returns the error from the leader's last probe response, or null if there was none. */
  @Nullable BrokerException rejection() {
    return rejection;
  }
}
