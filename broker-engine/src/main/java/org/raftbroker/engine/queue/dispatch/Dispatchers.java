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
  /** Two, so that a long count does not delay all others. */
  private final Scheduler counting;

  private final List<Dispatcher> byShard;

  /**
   * Starts nothing yet.
   *
   * @param clock the time of the cluster
   * @param heapBytes about how much the subjects and leases of all groups take together
   */
  public Dispatchers(
      List<ReplicatedShard> shards, InstantSource clock, Scheduler scheduler, long heapBytes) {
    counting = scheduler.fork("backlog-count", 2);
    byShard =
        shards.stream()
            .map(shard -> new Dispatcher(shard, clock, counting, heapBytes / shards.size()))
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
    // Each dispatcher checks regularly whether this node leads.
  }

  @Override
  public void close() {
    byShard.forEach(Dispatcher::close);
    counting.close();
  }
}
