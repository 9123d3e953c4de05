package org.raftbroker.engine.queue;

import java.util.concurrent.TimeUnit;
import org.raftbroker.engine.queue.dispatch.Link;

/**
 * How long a worker may rely on its leases from one shard. A leader that a quorum has confirmed
 * extends the time in response to each ping. Times are on the relay's monotonic clock.
 *
 * @param isConfirmed whether a leader has set the time. Until then, it only limits how long a new
 *     relay waits for a leader, and the worker keeps the deadline from its previous stream
 */
record LeaseValidity(long untilNanos, boolean isConfirmed) {
  static final long PING_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** The time that a worker needs to fail over to another node while its leases are still valid. */
  private static final long FAILOVER_NANOS = TimeUnit.SECONDS.toNanos(3);

  /** With less time left, two pings in a row have not been renewed. */
  private static final long DOUBTFUL_NANOS = Link.HELD_NANOS - 3 * PING_NANOS;

  /** With less time left, the worker's next status frame could come too late. */
  private static final long URGENT_NANOS = 2 * FAILOVER_NANOS - PING_NANOS;

  static LeaseValidity unconfirmed(long nowNanos) {
    return new LeaseValidity(nowNanos + Link.HELD_NANOS, false);
  }

  /**
   * Returns whether a leader's time replaces this one. The first must leave time for a failover, or
   * the relay would end before the leader can respond to the next ping.
   */
  boolean isExtendedBy(long renewedNanos, long nowNanos) {
    return isConfirmed ? renewedNanos - untilNanos > 0 : renewedNanos - nowNanos > FAILOVER_NANOS;
  }

  long remainingNanos(long nowNanos) {
    return untilNanos - nowNanos;
  }

  /** Returns whether no leader has confirmed the leases yet, or renewals have stopped. */
  boolean isDoubtful(long nowNanos) {
    return !isConfirmed || remainingNanos(nowNanos) < DOUBTFUL_NANOS;
  }

  /** Returns whether the worker must be told of the next renewal immediately. */
  boolean isRenewalUrgent(long nowNanos) {
    return !isConfirmed || remainingNanos(nowNanos) < URGENT_NANOS;
  }

  /** Returns whether the worker must fail over now to keep its leases. */
  boolean requiresFailover(long nowNanos) {
    return remainingNanos(nowNanos) < FAILOVER_NANOS;
  }
}
