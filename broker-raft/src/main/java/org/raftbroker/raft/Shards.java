package org.raftbroker.raft;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;

/** All shards known to this node. The set grows as shards are split. Thread-safe. */
public interface Shards {
  Layout layout();

  /**
   * Returns an immutable list of the shards, indexed by shard number. It includes all shards of any
   * previously returned layout.
   */
  List<? extends Shard> all();

  /** Records that splits have increased the shard count. Outdated counts are ignored. */
  void extendTo(int count);

  /**
   * Returns a subject's shard. If the shard is split later, the returned handle forwards calls to
   * the subject's new owner.
   */
  default Shard of(Subject subject) {
    int number = layout().shardOf(subject);
    return all().get(number);
  }

  /** Returns a shard by its number, or throws {@link Reason#SHARD_INVALID}. */
  default Shard get(int number) {
    List<? extends Shard> all = all();
    if (number < 0 || number >= all.size()) {
      throw new BrokerException(
          Reason.SHARD_INVALID,
          "shard is " + number + "; this cluster has shards 0 to " + (all.size() - 1));
    }
    return all.get(number);
  }

  /**
   * Returns the list element for a shard number received from a peer. The peer may have learned
   * about a split first, so an unknown shard results in {@link Reason#REPLICA_UNAVAILABLE}.
   */
  static <T> T get(List<T> byShard, int number) {
    if (number < 0 || number >= byShard.size()) {
      throw new BrokerException(
          Reason.REPLICA_UNAVAILABLE,
          "shard is "
              + number
              + "; this node is only aware of shards 0 to "
              + (byShard.size() - 1));
    }
    return byShard.get(number);
  }

  /**
   * Runs an action that depends on the layout, and reruns it if the layout turns out to be stale.
   * The action may therefore take effect twice.
   */
  default <T extends @Nullable Object> CompletableFuture<T> withLayout(
      Function<Layout, CompletableFuture<T>> action) {
    Layout used = layout();
    CompletableFuture<T> result = action.apply(used);
    return result
        .handle((value, failure) -> layout().equals(used))
        .thenCompose(isCurrent -> isCurrent ? result : withLayout(action));
  }
}
