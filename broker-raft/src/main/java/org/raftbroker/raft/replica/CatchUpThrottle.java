package org.raftbroker.raft.replica;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;

/**
 * Throttles the snapshots and log entries that this node receives for learners. The rate limit is
 * shared by all learners. It also applies backpressure to the senders, because each sender has one
 * request in flight at a time. Entries for up-to-date replicas are never delayed. Thread-safe;
 * blocks.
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
    paidUntilNanos = begin + bytes * TimeUnit.SECONDS.toNanos(1) / bytesPerSecond;
    return begin - now;
  }
}
