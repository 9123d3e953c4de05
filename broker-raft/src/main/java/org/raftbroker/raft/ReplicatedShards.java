package org.raftbroker.raft;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntFunction;
import org.raftbroker.message.Layout;

/**
 * This node's {@link ReplicatedShard}s. The node learns about a split from whichever source reports
 * it first: its own replica, the cluster map, or a peer's response. Thread-safe and non-blocking.
 */
public final class ReplicatedShards implements Shards {
  private final IntFunction<ReplicatedShard> create;
  private final List<Consumer<ReplicatedShard>> watchers = new ArrayList<>(); // guarded by this

  private final List<Runnable> splitListeners = new CopyOnWriteArrayList<>();

  // The shards created so far. May include one shard that is not in the layout yet, because its
  // replica is still starting.
  private final List<ReplicatedShard> prepared = new CopyOnWriteArrayList<>();
  private volatile List<ReplicatedShard> all;
  private volatile Layout layout;

  /**
   * @param create creates the shard with the given number; called once per shard, in ascending
   *     order
   */
  public ReplicatedShards(Layout known, IntFunction<ReplicatedShard> create) {
    this.create = create;
    this.layout = known;
    prepare(known.count());
    this.all = List.copyOf(prepared);
  }

  /**
   * Passes every shard to a watcher in ascending order: existing shards immediately, and each new
   * shard before its first use. The watcher must not block.
   */
  public synchronized void watch(Consumer<ReplicatedShard> watcher) {
    prepared.forEach(watcher);
    watchers.add(watcher);
  }

  /** Returns a list with one mapped element per shard, which grows as shards are split. */
  public <T> List<T> map(Function<ReplicatedShard, T> partOf) {
    List<T> parts = new CopyOnWriteArrayList<>();
    watch(shard -> parts.add(partOf.apply(shard)));
    return Collections.unmodifiableList(parts);
  }

  /** Registers a listener that runs after the layout has changed. It must not block. */
  public void afterSplits(Runnable listener) {
    splitListeners.add(listener);
  }

  /** Creates shards up to the given count, but does not route requests to them yet. */
  public synchronized void prepare(int count) {
    for (int number = prepared.size(); number < count; number++) {
      ReplicatedShard shard = create.apply(number);
      shard.writer().begin(layout.atLeast(number + 1).range(number), this::extendTo);
      prepared.add(shard);
      watchers.forEach(watcher -> watcher.accept(shard));
    }
  }

  @Override
  public void extendTo(int count) {
    if (count > layout.count()) {
      extend(count);
      splitListeners.forEach(Runnable::run);
    }
  }

  private synchronized void extend(int count) {
    prepare(count);
    for (int child = layout.count(); child < count; child++) {
      prepared.get(layout.parentOf(child).number()).splitInto(prepared.get(child));
      all = List.copyOf(prepared.subList(0, child + 1));
      layout = layout.atLeast(child + 1);
    }
  }

  @Override
  public Layout layout() {
    return layout;
  }

  @Override
  public List<ReplicatedShard> all() {
    return all;
  }
}
