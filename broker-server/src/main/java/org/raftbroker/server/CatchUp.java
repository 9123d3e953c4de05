package org.raftbroker.server;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;

/**
 * Tracks whether a started node has caught up. For each shard, the node must have applied all
 * entries committed before it started. It must also be a voter wherever the cluster map requires.
 * Until then, a rolling restart must not continue with the next node, because that node may be
 * needed for a majority.
 *
 * <p>One thread at a time calls {@link #check()}; the other methods are thread-safe.
 */
final class CatchUp {
  private final Set<Shard> behind = ConcurrentHashMap.newKeySet();
  private final Set<Shard> asking = ConcurrentHashMap.newKeySet();
  private final Predicate<Shard> lacksVote;

  /**
   * Tracks all shards. {@code lacksVote} tests whether this node should be a voter of a shard but
   * is not.
   */
  CatchUp(Shards shards, Predicate<Shard> lacksVote) {
    this.lacksVote = lacksVote;
    behind.addAll(shards.all());
  }

  /** Checks the shards that are still behind. Call periodically. */
  void check() {
    for (Shard shard : behind) {
      if (asking.add(shard)) {
        var unused =
            shard
                .reads()
                .readBarrier()
                .whenComplete(
                    (done, failure) -> {
                      if (failure == null && !lacksVote.test(shard)) {
                        behind.remove(shard);
                      }
                      asking.remove(shard);
                    });
      }
    }
  }

  boolean isBehind(Shard shard) {
    return behind.contains(shard);
  }
}
