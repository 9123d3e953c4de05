package org.raftbroker.engine.queue.dispatch;

import java.time.InstantSource;
import java.util.List;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.Shards;
import org.raftbroker.storage.Changes;
import org.raftbroker.time.Scheduler;

/** This node's dispatchers, one for each shard. Any thread; nothing blocks. */
public final class Dispatchers implements ApplyListener, AutoCloseable {
  /** Two, so that a long read does not delay all others. */
  private final Scheduler reads;

  private final List<Dispatcher> byShard;

  /**
   * Starts nothing yet.
   *
   * @param clock the time of the cluster
   * @param heapBytes about how much the subjects and leases of all groups take together
   */
  public Dispatchers(
      List<ReplicatedShard> shards, InstantSource clock, Scheduler scheduler, long heapBytes) {
    reads = scheduler.fork("group-reads", 2);
    byShard =
        shards.stream()
            .map(shard -> new Dispatcher(shard, clock, reads, heapBytes / shards.size()))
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
  public void onChanged(int shard, Changes changes) {
    if (!changes.groups().wakeups().isEmpty()) {
      byShard.get(shard).onApplied(changes.groups().wakeups());
    }
  }

  @Override
  public void close() {
    byShard.forEach(Dispatcher::close);
    reads.close();
  }
}
