package org.raftbroker.raft;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;

/** All shards of the cluster, as far as this node knows. Splits add more. Any thread. */
public interface Shards {
  Layout layout();

  /** Returns the shards by number. The list does not change, and covers every earlier layout. */
  List<? extends Shard> all();

  /** Records that splits have made so many shards. Earlier counts change nothing. */
  void extendTo(int count);

  /** Returns a subject's shard. If that is split later, it passes calls on to the right half. */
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
          "shard is " + number + "; this cluster has 0 to " + (all.size() - 1));
    }
    return all.get(number);
  }

  /**
   * Returns what a list has for a shard that another node has named. That node may have learned of
   * a split first, so a missing one is {@link Reason#REPLICA_UNAVAILABLE}.
   */
  static <T> T get(List<T> byShard, int number) {
    if (number < 0 || number >= byShard.size()) {
      throw new BrokerException(
          Reason.REPLICA_UNAVAILABLE,
          "shard is " + number + "; this node knows only 0 to " + (byShard.size() - 1));
    }
    return byShard.get(number);
  }

  /**
   * Does something that relies on a layout, and does it again if that turns out to be outdated. So
   * it may take effect twice.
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
