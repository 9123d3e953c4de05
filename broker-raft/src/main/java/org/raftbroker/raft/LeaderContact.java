package org.raftbroker.raft;

import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;

/**
 * What the answers of a shard's leader say about publishing at this node: whether the leader can be
 * reached, and whether it has disk space. Any thread.
 */
final class LeaderContact {
  private final LongSupplier nanoClock;

  // All guarded by "this".
  private boolean isProbing;
  private long probedNanos;
  private boolean isAnswered = true;
  private long silentSinceNanos;

  private volatile @Nullable BrokerException refusal;

  LeaderContact(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
    this.probedNanos = nanoClock.getAsLong() - TimeUnit.DAYS.toNanos(1);
  }

  /** Begins a probe, unless one is in progress or began less than {@code periodMillis} ago. */
  synchronized boolean beginProbe(long periodMillis) {
    long now = nanoClock.getAsLong();
    if (isProbing || now - probedNanos < TimeUnit.MILLISECONDS.toNanos(periodMillis)) {
      return false;
    }
    isProbing = true;
    probedNanos = now;
    if (isAnswered) {
      isAnswered = false;
      silentSinceNanos = now;
    }
    return true;
  }

  /** Ends the probe; {@code refusal} is the leader's, or null if it sent none. */
  synchronized void endProbe(@Nullable BrokerException refusal) {
    isProbing = false;
    this.refusal = refusal;
  }

  /** Records that the leader has answered, or that another replica leads now. */
  synchronized void reset() {
    isAnswered = true;
  }

  /** Returns for how long probes have had no answer. */
  synchronized long silentMillis() {
    return isAnswered ? 0 : TimeUnit.NANOSECONDS.toMillis(nanoClock.getAsLong() - silentSinceNanos);
  }

  /** Returns the refusal with which the leader answered the last probe; null if none. */
  @Nullable BrokerException refusal() {
    return refusal;
  }
}
