package org.raftbroker.raft.legacy;

import org.raftbroker.message.FeatureLevel;
import org.raftbroker.retention.Retention;

/**
 * How shards and groups below the current feature level behave differently. Each constant names the
 * level that ends it. Replicas must keep applying these rules unchanged to the entries of earlier
 * releases.
 */
public enum LegacyRule {
  /** A subject's maximum age caps the expiration of each new message, instead of causing purges. */
  CAPPED_EXPIRATION(FeatureLevel.ISOLATION),
  /** Tenants share the ID floors that forgotten subjects leave behind. */
  SHARED_ID_FLOORS(FeatureLevel.ISOLATION),
  /** Messages that are not due stay in an unordered group's cursor. */
  NO_TIMERS(FeatureLevel.ISOLATION),
  /** Groups scan for pending work in a fixed order, so the first can starve the others. */
  FIXED_SCAN_ORDER(FeatureLevel.ISOLATION),
  /** Producer sessions are retired only by age. */
  UNBOUNDED_SESSIONS(FeatureLevel.ISOLATION),
  /** Pruning after a split limits neither the cursors nor the dead-letter bytes per entry. */
  UNBOUNDED_PRUNING(FeatureLevel.ISOLATION),
  /** A sender may be unable to split a submission that the leader rejects as too costly. */
  INDIVISIBLE_SUBMISSIONS(FeatureLevel.ISOLATION),
  /**
   * Clearing a cursor's timers also discards the entry's changes to the failure reasons of lower
   * IDs.
   */
  STALE_FAILURE_REASONS(FeatureLevel.RECOVERY),
  /** A conditional publish must name the subject's highest ID, even if that ID is reserved. */
  RESERVED_IDS_CONFLICT(FeatureLevel.STREAMS),
  /** An entry scans so many subjects for a group's pending work that publishes wait noticeably. */
  LONG_SCAN_STEPS(FeatureLevel.INCREMENTAL);

  private final int endLevel;

  LegacyRule(int endLevel) {
    this.endLevel = endLevel;
  }

  public boolean appliesAt(int level) {
    return level < endLevel;
  }

  public int endLevel() {
    return endLevel;
  }

  /** Returns a message's lifetime in seconds under {@link #CAPPED_EXPIRATION}; 0 is unlimited. */
  public static int cappedExpiration(int seconds, int maxAgeSeconds) {
    return seconds == 0 || maxAgeSeconds == 0
        ? Math.max(seconds, maxAgeSeconds)
        : Math.min(seconds, maxAgeSeconds);
  }

  /** Starts a restore as release 1.1 did: the next entry derives an ID floor from its log time. */
  public static Retention skipIds(Retention retention) {
    return retention.withRestoreFloor(Retention.UNDECIDED);
  }

  /**
   * Sets the ID floor that {@link #skipIds} left open, if any, to the given time in microseconds.
   */
  public static Retention resolveFloor(Retention retention, long nowMillis) {
    return retention.restoreFloor() == Retention.UNDECIDED
        ? retention.withRestoreFloor(Math.multiplyExact(nowMillis, 1_000L))
        : retention;
  }
}
