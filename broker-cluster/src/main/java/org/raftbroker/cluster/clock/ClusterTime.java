package org.raftbroker.cluster.clock;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * The cluster time at one instant, and the rules by which it follows the wall clock. Has no side
 * effects.
 *
 * <p>Advancing the time expires messages, and log timestamps can never decrease. After a wall clock
 * jump, cluster time therefore follows the monotonic clock until the wall clock has been stable for
 * {@link #HOLD}. If the wall clock is then ahead, cluster time steps forward. If it is behind,
 * cluster time runs slower until the wall clock has caught up.
 *
 * @param nanos the instant, on the monotonic clock
 * @param wallMillis the wall clock time on which most nodes agree
 * @param stableSinceNanos when the wall clock last jumped
 * @param isConfirmed false while a restarted node cannot tell a long downtime from a clock jump
 */
public record ClusterTime(
    long nanos, long millis, long wallMillis, long stableSinceNanos, boolean isConfirmed) {
  /**
   * How long the wall clock must be stable after a jump before cluster time follows it. This gives
   * NTP or an operator time to correct a wrong clock.
   */
  public static final Duration HOLD = Duration.ofMinutes(15);

  /**
   * How long the wall clock must be stable before a restarted node trusts it. Much shorter than
   * {@link #HOLD}, because the node accepts no writes in the meantime.
   */
  public static final Duration CONFIRMATION = Duration.ofSeconds(30);

  /**
   * The longest apparent downtime after which a restarted node trusts its clock without
   * confirmation.
   */
  private static final Duration USUAL_DOWNTIME = Duration.ofMinutes(10);

  /**
   * Forward clock jumps below this threshold, such as after a VM live migration, are adopted
   * immediately.
   */
  private static final Duration SMALL_STEP = Duration.ofMinutes(1);

  /**
   * Sets the slew rate: while slewing, cluster time loses 1 ms in every {@code SLEW_DIVISOR} ms.
   */
  private static final int SLEW_DIVISOR = 10;

  public static ClusterTime of(long nanos, long wallMillis) {
    return new ClusterTime(nanos, wallMillis, wallMillis, nanos, true);
  }

  /** Returns how far the wall clock is ahead of cluster time, or 0 if they are in sync. */
  public long offsetMillis() {
    return wallMillis - millis;
  }

  /** Extrapolates the cluster time. */
  public long millisAt(long nowNanos) {
    long elapsed = TimeUnit.NANOSECONDS.toMillis(nowNanos - nanos);
    boolean isSlewing = offsetMillis() < 0 && isStableFor(HOLD);
    return millis + elapsed - (isSlewing ? Math.min(elapsed / SLEW_DIVISOR, -offsetMillis()) : 0);
  }

  /** Extrapolates the wall clock time. */
  public long wallMillisAt(long nowNanos) {
    return wallMillis + TimeUnit.NANOSECONDS.toMillis(nowNanos - nanos);
  }

  /** Records a new wall clock reading, without stepping the cluster time to that reading. */
  public ClusterTime advance(long nowNanos, long wall) {
    boolean isStable = ClockVote.agree(wall, wallMillisAt(nowNanos));
    return new ClusterTime(
        nowNanos, millisAt(nowNanos), wall, isStable ? stableSinceNanos : nowNanos, isConfirmed);
  }

  /** Treats the wall clock as stable until its next jump, so that cluster time follows it now. */
  public ClusterTime accepted() {
    return new ClusterTime(nanos, millis, wallMillis, nanos - HOLD.toNanos(), isConfirmed);
  }

  /** Continues from a known cluster time, and adopts the wall clock time if that is safe. */
  public ClusterTime continueFrom(long knownMillis) {
    long step = wallMillis - knownMillis;
    boolean adopts =
        step >= -ClockVote.MAX_SKEW_MILLIS && (step <= SMALL_STEP.toMillis() || isStableFor(HOLD));
    return at(adopts ? wallMillis : knownMillis, true);
  }

  /**
   * Determines the cluster time after a restart, when no running node can provide it. The arguments
   * are the last saved {@link #millis} and {@link #offsetMillis}.
   */
  public ClusterTime restartFrom(long savedMillis, long savedOffsetMillis) {
    for (long candidate : List.of(wallMillis, wallMillis - savedOffsetMillis)) {
      long downtime = candidate - savedMillis;
      if (downtime >= -ClockVote.MAX_SKEW_MILLIS && downtime <= USUAL_DOWNTIME.toMillis()) {
        return at(candidate, true);
      }
    }
    // Wait for a stable wall clock instead of resuming from the saved time. Otherwise, after a real
    // outage, new messages would get old timestamps and expire as soon as the time is corrected.
    return isStableFor(CONFIRMATION)
        ? at(Math.max(wallMillis, savedMillis), true)
        : at(savedMillis, false);
  }

  private ClusterTime at(long clusterMillis, boolean confirmed) {
    return new ClusterTime(nanos, clusterMillis, wallMillis, stableSinceNanos, confirmed);
  }

  private boolean isStableFor(Duration time) {
    return nanos - stableSinceNanos >= time.toNanos();
  }
}
