package org.raftbroker.raft;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.command.Command.PruneSubjects;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.storage.SplitState;

/**
 * Splits a shard that this node leads when it is that shard's turn, and prunes it afterwards. It
 * remembers nothing, so any leader can continue. Any thread; nothing blocks.
 */
public record Splitter(ReplicatedShard shard, Shards shards) {
  /** Returns whether the next split on the way to so many shards is that of this one. */
  public boolean isNext(int targetShards) {
    Layout layout = shards.layout();
    return layout.count() < targetShards
        && layout.parentOf(layout.count()).number() == shard.number();
  }

  /**
   * Proposes the split if it is next, and the new shard of the one before it works.
   *
   * @param voters the shard's, with their Raft addresses; all should be able to take part
   */
  public CompletableFuture<?> splitIfNext(int targetShards, Map<String, String> voters) {
    Layout layout = shards.layout();
    HashRange range = layout.parentOf(layout.count());
    if (layout.count() >= targetShards
        || range.number() != shard.number()
        || !shard.leads()
        || shard.reader().split().isPruning()) {
      return completedFuture(null);
    }
    return shards
        .get(layout.count() - 1)
        .readBarrier()
        .thenCompose(works -> shard.propose(new SplitShard(range, voters)));
  }

  /** Prunes one entry's worth. Returns whether it got further; not while the archive is behind. */
  public CompletableFuture<Boolean> pruneSome() {
    SplitState before = shard.leads() ? shard.reader().split() : SplitState.NONE;
    if (!before.isPruning()) {
      return completedFuture(false);
    }
    int child = before.range().number() + before.range().modulus() / 2;
    CompletableFuture<Void> childWorks =
        before.isConfirmed() ? completedFuture(null) : shards.get(child).readBarrier();
    return childWorks
        .thenCompose(works -> shard.propose(new PruneSubjects()))
        .thenApply(done -> !shard.reader().split().equals(before));
  }
}
