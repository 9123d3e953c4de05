package org.raftbroker.raft;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.storage.SplitState;

/**
 * Splits a shard once it is next in the split order, and then deletes the moved subjects from the
 * parent. Runs on the shard's leader. Stateless, so any leader can resume the work. Thread-safe and
 * non-blocking.
 */
public record Splitter(ReplicatedShard shard, Shards shards) {

  /**
   * Proposes the split if this shard is next and the child of the previous split is running.
   *
   * @param voters the shard's voters and their Raft addresses; all of them should be available
   */
  public CompletableFuture<?> splitIfNext(int targetShards, Map<String, String> voters) {
    Layout layout = shards.layout();
    HashRange range = layout.parentOf(layout.count());
    if (layout.count() >= targetShards
        || range.number() != shard.number()
        || !shard.status().leads()
        || shard.reader().split().isPruning()) {
      return completedFuture(null);
    }
    return shards
        .get(layout.count() - 1)
        .reads()
        .readBarrier()
        .thenCompose(works -> shard.writer().propose(new SplitShard(range, voters)));
  }

  /**
   * Proposes one log entry that deletes subjects moved by a split. Returns whether it made
   * progress; pruning cannot proceed while archiving lags.
   */
  public CompletableFuture<Boolean> pruneSome() {
    SplitState before = shard.status().leads() ? shard.reader().split() : SplitState.NONE;
    if (!before.isPruning()) {
      return completedFuture(false);
    }
    int child = before.range().number() + before.range().modulus() / 2;
    CompletableFuture<Void> childWorks =
        before.isConfirmed() ? completedFuture(null) : shards.get(child).reads().readBarrier();
    return childWorks
        .thenCompose(works -> shard.writer().propose(Command.pruneSubjects()))
        .thenApply(done -> !shard.reader().split().equals(before));
  }
}
