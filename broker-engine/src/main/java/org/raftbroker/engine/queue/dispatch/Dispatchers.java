package org.raftbroker.engine.queue.dispatch;

import java.time.InstantSource;
import java.util.List;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.Shards;
import org.raftbroker.time.Scheduler;

/** This node's dispatchers, one for each shard. Any thread; nothing blocks. */
public final class Dispatchers implements ApplyListener, AutoCloseable {
  /** Heap for a lane or a lease, with a subject of usual length. */
  static final int LANE_BYTES = 512;

  /** Two, so that a long count does not delay all others. */
  private final Scheduler census;

  private final List<Dispatcher> byShard;

  /**
   * Starts nothing yet.
   *
   * @param clock the time of the cluster
   * @param heapBytes about how much the subjects and leases of all groups take together
   */
  public Dispatchers(
      List<ReplicatedShard> shards, InstantSource clock, Scheduler scheduler, long heapBytes) {
    census = scheduler.fork("census", 2);
    int maxLanes =
        (int) Math.min(Integer.MAX_VALUE / 2, heapBytes / LANE_BYTES / Math.max(1, shards.size()));
    byShard =
        shards.stream()
            .map(shard -> new Dispatcher(shard, clock, scheduler, maxLanes, census))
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
    census.close();
  }
}
