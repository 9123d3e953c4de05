package org.raftbroker.cluster.split;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.replica.ObservedReplica;
import org.raftbroker.cluster.replica.RaftMembership;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.message.Layout;
import org.raftbroker.time.ProgressDeadline;

/**
 * Starts a shard's split once it is next in the split order and all of its voters can participate.
 * Not thread-safe.
 */
public final class SplitController {
  /** The time allowed for followers to learn about the split and flush their write buffers. */
  private static final Duration NOTICE = Duration.ofSeconds(2);

  private final int shard;
  private final LongSupplier nanoClock;
  private final ProgressDeadline deadline;
  private long notReadyNanos;
  private boolean isNext;

  /** A replica's next step towards a split. */
  public enum Action {
    NONE,
    /** Flushes the write buffers, so that the split blocks publishes only briefly. */
    PREPARE,
    /** Proposes the split entry. */
    SPLIT
  }

  public SplitController(int shard, LongSupplier nanoClock) {
    this.shard = shard;
    this.nanoClock = nanoClock;
    this.deadline = new ProgressDeadline(nanoClock);
    this.notReadyNanos = nanoClock.getAsLong();
  }

  /** Returns whether this shard splits next, given the shards that this node knows. */
  public boolean isNext(ClusterMap map, Layout layout) {
    return layout.count() < map.targetShards() && layout.parentOf(layout.count()).number() == shard;
  }

  /**
   * Returns the next action. Only the leader of the shard that {@link #isNext} needs to observe its
   * replica and group.
   *
   * @param group the leader's membership, or null if it is unknown or changing
   */
  public Action decide(
      ClusterMap map,
      Layout layout,
      @Nullable ObservedReplica replica,
      @Nullable RaftMembership group) {
    isNext = isNext(map, layout);
    if (!isNext
        || replica == null
        || group == null
        || !isSettled(replica, group, map.placement(shard))) {
      notReadyNanos = nanoClock.getAsLong();
      return isNext ? Action.PREPARE : Action.NONE;
    }
    return nanoClock.getAsLong() - notReadyNanos > NOTICE.toNanos() ? Action.SPLIT : Action.PREPARE;
  }

  private static boolean isSettled(
      ObservedReplica replica, RaftMembership group, List<String> placement) {
    return replica.leads()
        && replica.state() == ReplicaState.VOTER
        && Set.copyOf(group.voters()).equals(Set.copyOf(placement))
        && replica.shardHealth().allVotersHaveSpace()
        && replica.areCaughtUp(placement);
  }

  /**
   * Checks that the split advances. Must be called after each decision.
   *
   * @param isPruning whether the shard still has subjects that an earlier split moved
   * @param hasPruned whether some of them were deleted since the last call
   * @throws TimeoutException with the reason, if the split has stalled
   */
  public void checkProgress(boolean leads, boolean isPruning, boolean hasPruned)
      throws TimeoutException {
    if (hasPruned || !leads || !(isPruning || isNext)) {
      deadline.reset();
    } else {
      deadline.check(
          0,
          isPruning
              ? "the cleanup after the split is waiting for the archive"
              : "the split is waiting until all replicas are in place and healthy");
    }
  }
}
