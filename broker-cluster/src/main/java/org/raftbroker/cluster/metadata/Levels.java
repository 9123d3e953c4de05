package org.raftbroker.cluster.metadata;

import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Reason;

/**
 * The cluster's {@link FeatureLevel} and the progress of an upgrade.
 *
 * @param level the level that all shards and the archive have reached; its features may be used
 * @param target the level that every member must support; above {@code level} while an upgrade is
 *     being finalized
 * @param supportedSinceMillis the start time of the finalization timer, or 0 if it is not running.
 *     The timer starts once all members support a level above {@code target}
 * @param finalizeAtMillis when the cluster will finalize automatically; 0 if that is not scheduled
 */
public record Levels(int level, int target, long supportedSinceMillis, long finalizeAtMillis) {
  /**
   * Returns the levels of a new cluster, which needs no rollback window and finalizes immediately.
   */
  public static Levels ofNewCluster() {
    return new Levels(FeatureLevel.FIRST, FeatureLevel.supported(), 0, 0);
  }

  /** Returns whether this binary supports the feature level that the cluster requires. */
  public boolean isSupported() {
    return target <= FeatureLevel.supported();
  }

  /**
   * Returns an error if a command that requires the given level cannot be used yet, or null
   * otherwise.
   */
  public @Nullable BrokerException rejection(int needed) {
    if (needed > target) {
      return FeatureLevel.tooLow(needed, level);
    }
    return needed <= level
        ? null
        : new BrokerException(
            Reason.REPLICA_UNAVAILABLE,
            "this node has not yet confirmed that all shards are at feature level %s; retry"
                .formatted(needed));
  }

  /**
   * Returns the feature levels after a recovery. A recovery requires level 3, which some shards may
   * not have reached yet.
   */
  public Levels recovered() {
    return new Levels(FeatureLevel.FIRST, Math.max(target, FeatureLevel.ISOLATION), 0, 0);
  }

  public Levels reached(int reached) {
    return new Levels(Math.max(level, reached), target, supportedSinceMillis, finalizeAtMillis);
  }

  /** Sets the finalization timer; zeros stop it. */
  public Levels withTimer(long sinceMillis, long atMillis) {
    return new Levels(level, target, sinceMillis, atMillis);
  }

  /** Raises the target level, and stops the finalization timer. */
  public Levels finalizing(int next) {
    return new Levels(level, next, 0, 0);
  }
}
