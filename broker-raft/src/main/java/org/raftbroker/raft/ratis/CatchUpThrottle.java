package org.raftbroker.raft.ratis;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.apache.ratis.protocol.RaftGroupId;

/**
 * Throttles the snapshots and log entries that this node receives for learners. The rate limit is
 * shared by all learners. It also applies backpressure to the senders, because each sender has one
 * request in flight at a time. Entries for up-to-date replicas are never delayed. Thread-safe;
 * blocks.
 */
final class CatchUpThrottle {
  private final long bytesPerSecond;
  private final Predicate<RaftGroupId> isArriving;
  private final LongSupplier nanoClock;

  // The earliest time at which the rate limit admits more bytes. Guarded by "this".
  private long paidUntilNanos;

  CatchUpThrottle(long bytesPerSecond, Predicate<RaftGroupId> isArriving) {
    this(bytesPerSecond, isArriving, System::nanoTime);
  }

  CatchUpThrottle(long bytesPerSecond, Predicate<RaftGroupId> isArriving, LongSupplier nanoClock) {
    this.bytesPerSecond = bytesPerSecond;
    this.isArriving = isArriving;
    this.nanoClock = nanoClock;
    this.paidUntilNanos = nanoClock.getAsLong();
  }

  void awaitSnapshot(long bytes) {
    LockSupport.parkNanos(nanosToWait(bytes));
  }

  void awaitEntries(RaftGroupId group, long bytes) {
    if (isArriving.test(group)) {
      LockSupport.parkNanos(nanosToWait(bytes));
    }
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
