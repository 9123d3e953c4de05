package org.raftbroker.cluster.leadership;

import java.util.List;
import java.util.Optional;
import org.raftbroker.cluster.leadership.ShardHealth.Cause;
import org.raftbroker.cluster.leadership.ShardHealth.HandOver;

/**
 * Moves a shard's leadership to the most suitable replica. A leader transfers leadership when
 * {@link ShardHealth} calls for it. The preferred leader requests leadership once it has been
 * healthy for a while. It must make the request itself, because no other replica knows whether it
 * is about to shut down.
 *
 * <p>Each replica calls either {@link #lead} or {@link #follow} once per {@link #PERIOD_MILLIS};
 * the controller has no other clock. Not thread-safe.
 */
public final class LeadershipController {
  public static final long PERIOD_MILLIS = 250;

  /**
   * How long the preferred leader remains a follower before it requests leadership, so that any
   * election has finished.
   */
  private static final long FOLLOW_MILLIS = 2_000;

  /**
   * How long a replica that had to step down, or failed to take over, must be healthy before it
   * requests leadership again. This backoff doubles each time, until the replica has led for {@link
   * #MAX_BACKOFF_MILLIS}.
   */
  private static final long FIRST_BACKOFF_MILLIS = 10_000;

  private static final long MAX_BACKOFF_MILLIS = 16 * 60_000;

  private static final long RETRY_MILLIS = 1_000;

  /**
   * The backoff before a non-urgent leadership transfer is retried after a timeout. It is long,
   * because each timed-out transfer delays publishes.
   */
  private static final long RETRY_AFTER_TIMEOUT_MILLIS = 15_000;

  /**
   * How long a leadership transfer may take before the leader suspends heartbeats to force an
   * election. A transfer needs Ratis locks, which may be held by a thread that is blocked on a hung
   * disk.
   */
  private static final long SUSPEND_AFTER_MILLIS = 1_500;

  private long healthyMillis;
  private long leadingMillis;
  private long backoffMillis = FOLLOW_MILLIS;
  private boolean hasYielded;
  private boolean hasRequested;
  private long stalledMillis;
  private long sinceTransferMillis = RETRY_AFTER_TIMEOUT_MILLIS;
  private long committedBefore;
  private Cause cause = Cause.NOT_PREFERRED;

  /** The state of the replica's most recent leadership transfer. */
  public enum Transfer {
    RUNNING,
    FINISHED,
    TIMED_OUT
  }

  /**
   * Returns whether a member is the preferred leader. While the placement is unknown (empty),
   * leadership is spread across the voters.
   */
  public static boolean isPreferred(
      String memberId, int shard, List<String> placement, List<String> voters) {
    return placement.isEmpty()
        ? !voters.isEmpty() && voters.get(shard % voters.size()).equals(memberId)
        : placement.get(0).equals(memberId);
  }

  /** Returns whether a follower may request leadership. */
  public boolean follow(
      boolean isHealthy, boolean isPreferred, long appliedIndex, long committedIndex) {
    // A replica that loses its leader after a request, and then follows again, did not win the
    // election.
    boolean hasLostElection = hasRequested && isHealthy && healthyMillis == 0;
    if (hasYielded || hasLostElection) {
      hasYielded = false;
      hasRequested = false;
      backoffMillis =
          Math.max(FIRST_BACKOFF_MILLIS, Math.min(2 * backoffMillis, MAX_BACKOFF_MILLIS));
    }
    stalledMillis = 0;
    leadingMillis = 0;
    sinceTransferMillis += PERIOD_MILLIS;
    healthyMillis = isHealthy ? healthyMillis + PERIOD_MILLIS : 0;
    // A new leader serves only after applying all committed entries, and a new replica may have a
    // complete log long before its store has caught up.
    boolean keepsUp = appliedIndex >= committedBefore;
    committedBefore = committedIndex;
    boolean requests = isPreferred && healthyMillis >= backoffMillis && keepsUp;
    hasRequested |= requests;
    return requests;
  }

  /** Returns the transfer that a leader must start now, if any. */
  public Optional<HandOver> lead(ShardHealth health, boolean isStalled, Transfer last) {
    healthyMillis = 0;
    hasRequested = false;
    leadingMillis += PERIOD_MILLIS;
    if (leadingMillis >= MAX_BACKOFF_MILLIS) {
      backoffMillis = FOLLOW_MILLIS;
    }
    if (!isStalled) {
      stalledMillis = 0;
    }
    // A running transfer may succeed even after its cause has cleared.
    if (last != Transfer.RUNNING) {
      hasYielded = suspendsHeartbeats();
      sinceTransferMillis += PERIOD_MILLIS;
    }
    HandOver wanted = health.handOver().orElse(null);
    if (wanted == null) {
      return Optional.empty();
    }
    hasYielded |= wanted.cause() != Cause.NOT_PREFERRED;
    if (wanted.cause() == Cause.SLOW && isStalled) {
      stalledMillis += PERIOD_MILLIS;
    }
    long retryMillis =
        last == Transfer.TIMED_OUT && cause == Cause.NOT_PREFERRED
            ? RETRY_AFTER_TIMEOUT_MILLIS
            : RETRY_MILLIS;
    if (last == Transfer.RUNNING
        || (wanted.cause() == cause && sinceTransferMillis <= retryMillis)) {
      return Optional.empty();
    }
    cause = wanted.cause();
    sinceTransferMillis = 0;
    return Optional.of(wanted);
  }

  /** Returns whether the leader must stop sending heartbeats, to force an election. */
  public boolean suspendsHeartbeats() {
    return stalledMillis > SUSPEND_AFTER_MILLIS;
  }
}
