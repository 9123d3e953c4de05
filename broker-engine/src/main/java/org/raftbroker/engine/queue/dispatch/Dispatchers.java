package org.raftbroker.engine.queue.dispatch;

import java.time.InstantSource;
import java.util.List;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.Shards;

/** This node's dispatchers, one for each shard. Any thread; nothing blocks. */
public final class Dispatchers implements ApplyListener, AutoCloseable {
  /** Heap for a lane or a lease, with a subject of usual length. */
  static final int LANE_BYTES = 512;

  /** Two, so that a long count does not delay all others. */
  private final ScheduledExecutorService census =
      new ScheduledThreadPoolExecutor(
          2, task -> new Thread(task, "census"), new ThreadPoolExecutor.DiscardPolicy());

  private final List<Dispatcher> byShard;

  /** Starts nothing yet. The clock is the time of the cluster. */
  public Dispatchers(List<ReplicatedShard> shards, InstantSource clock) {
    // An eighth of the heap for the node.
    int maxLanes =
        (int)
            Math.min(
                Integer.MAX_VALUE / 2,
                Runtime.getRuntime().maxMemory() / 8 / LANE_BYTES / Math.max(1, shards.size()));
    byShard =
        shards.stream()
            .map(shard -> new Dispatcher(shard, clock, System::nanoTime, maxLanes, census))
            .toList();
  }

  public void start() {
    byShard.forEach(Dispatcher::start);
  }

  /** Returns a shard's dispatcher, or throws {@link Reason#SHARD_INVALID}. */
  public Dispatcher get(int shard) {
    return Shards.get(byShard, shard);
  }

  public List<Dispatcher> all() {
    return byShard;
  }

  @Override
  public void onApplied(int shard, List<StoredMessage> messages) {
    if (!messages.isEmpty()) {
      byShard.get(shard).onApplied();
    }
  }

  @Override
  public void onSkippedAhead(int shard) {
    // A leader never skips ahead.
  }

  @Override
  public void onReplicaChanged(int shard) {
    // Each tick checks whether this node leads.
  }

  @Override
  public void close() {
    byShard.forEach(Dispatcher::close);
    census.shutdownNow();
  }
}
