package org.raftbroker.raft.transfer;

import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;

/**
 * Throttles the snapshots that this node receives, and the log entries for its learners. The rate
 * limit is shared by all replicas. It also applies backpressure to the senders, because each thread
 * has one request in flight at a time. Entries for voters are never delayed, because the quorum may
 * need them. Thread-safe; blocks.
 */
public final class CatchUpThrottle {
  private final long bytesPerSecond;

  private final LongSupplier nanoClock;

  // The earliest time at which the rate limit admits more bytes. Guarded by "this".
  private long paidUntilNanos;

  public CatchUpThrottle(long bytesPerSecond, LongSupplier nanoClock) {
    this.bytesPerSecond = bytesPerSecond;

    this.nanoClock = nanoClock;
    this.paidUntilNanos = nanoClock.getAsLong();
  }

  /** Returns how long the given bytes take at the rate limit. */
  long nanosFor(long bytes) {
    return (long) (bytes * 1e9 / bytesPerSecond);
  }

  /** Blocks until the rate limit admits the given bytes. */
  public void acquire(long bytes) {
    LockSupport.parkNanos(nanosToWait(bytes));
  }

  /**
   * Charges the given bytes to the rate limit, and returns how long to wait before admitting them.
   */
  synchronized long nanosToWait(long bytes) {
    long now = nanoClock.getAsLong();
    long begin = paidUntilNanos - now > 0 ? paidUntilNanos : now;
    paidUntilNanos = begin + nanosFor(bytes);
    return begin - now;
  }
}
