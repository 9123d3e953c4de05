package org.raftbroker.server;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.consensus.ReplicaStatus;

/**
 * Tracks whether a started node has caught up. For each shard, the node must have applied all
 * entries committed before it started. It must also be a voter wherever the cluster map requires.
 * Until then, a rolling restart must not continue with the next node, because that node may be
 * needed for a majority.
 *
 * <p>A node that falls far behind later is behind again, unless it is still ready and up to date in
 * another shard. Under overload, every node may trail in some shard, and all of them would become
 * unready.
 *
 * <p>One thread at a time calls {@link #check}; the other methods are thread-safe.
 */
final class CatchUp {
  private final Set<Shard> behind = ConcurrentHashMap.newKeySet();
  private final Set<Shard> asking = ConcurrentHashMap.newKeySet();
  private final Predicate<Shard> lacksVote;
  private final Shards shards;

  /**
   * Tracks all shards. {@code lacksVote} tests whether this node should be a voter of a shard but
   * is not.
   */
  CatchUp(Shards shards, Predicate<Shard> lacksVote) {
    this.lacksVote = lacksVote;
    this.shards = shards;
    behind.addAll(shards.all());
  }

  /** Checks the shards that are still behind. Call periodically. */
  void check(boolean isReady) {
    List<Shard> farBehind =
        shards.all().stream().<Shard>map(shard -> shard).filter(CatchUp::isFarBehind).toList();
    if (!isReady || farBehind.size() == shards.all().size()) {
      behind.addAll(farBehind);
    }
    for (Shard shard : behind) {
      if (asking.add(shard)) {
        var _ =
            shard
                .reads()
                .readBarrier()
                .whenComplete((done, failure) -> {
                  if (failure == null && !lacksVote.test(shard) && !isFarBehind(shard)) {
                    behind.remove(shard);
                  }
                  asking.remove(shard);
                });
      }
    }
  }

  /**
   * Returns whether a voter serves no reads, because it lags or waits for its disk. A learner does
   * not count, because other nodes serve the shard until it is a voter.
   */
  private static boolean isFarBehind(Shard shard) {
    // The impairment is checked first, because replica() may block on the disk.
    return !shard.status().servesLocally()
        && (shard.status().impairment() != null
            || shard.status().replica().role() == ReplicaStatus.Role.FOLLOWER);
  }

  boolean isBehind(Shard shard) {
    return behind.contains(shard);
  }
}
