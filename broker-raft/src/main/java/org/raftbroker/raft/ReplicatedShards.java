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
 * This node's {@link ReplicatedShard}s. It learns of a split from whatever comes first: its own
 * replica, the cluster map, or another node's answer. Any thread; nothing blocks.
 */
public final class ReplicatedShards implements Shards {
  private final IntFunction<ReplicatedShard> create;
  private final List<Consumer<ReplicatedShard>> watchers = new ArrayList<>(); // guarded by this

  private final List<Runnable> splitListeners = new CopyOnWriteArrayList<>();

  // One shard may be ahead of the layout, while its replica starts.
  private final List<ReplicatedShard> prepared = new CopyOnWriteArrayList<>();
  private volatile List<ReplicatedShard> all;
  private volatile Layout layout;

  /**
   * @param create makes the shard with a number; called once for each, in their order
   */
  public ReplicatedShards(Layout known, IntFunction<ReplicatedShard> create) {
    this.create = create;
    this.layout = known;
    prepare(known.count());
    this.all = List.copyOf(prepared);
  }

  /**
   * Passes every shard to a watcher, in the order of their numbers: the existing ones now, and each
   * new one before it is used. The watcher must not block.
   */
  public synchronized void watch(Consumer<ReplicatedShard> watcher) {
    prepared.forEach(watcher);
    watchers.add(watcher);
  }

  /** Returns a list that has something for every shard, including those of later splits. */
  public <T> List<T> map(Function<ReplicatedShard, T> partOf) {
    List<T> parts = new CopyOnWriteArrayList<>();
    watch(shard -> parts.add(partOf.apply(shard)));
    return Collections.unmodifiableList(parts);
  }

  /** Registers a listener that runs after the layout has changed. It must not block. */
  public void afterSplits(Runnable listener) {
    splitListeners.add(listener);
  }

  /** Creates shards without sending anything to them yet. */
  public synchronized void prepare(int count) {
    for (int number = prepared.size(); number < count; number++) {
      ReplicatedShard shard = create.apply(number);
      shard.begin(layout.atLeast(number + 1).range(number), this::extendTo);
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
