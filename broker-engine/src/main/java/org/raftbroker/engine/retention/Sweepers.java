package org.raftbroker.engine.retention;

import java.time.InstantSource;
import java.util.List;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.storage.Changes;
import org.raftbroker.time.Scheduler;

/** This node's sweepers, one per shard, on one thread. Thread-safe and non-blocking. */
public final class Sweepers implements ApplyListener, AutoCloseable {
  private final Scheduler thread;
  private final ReplicatedShards shards;
  private final List<Sweeper> byShard;

  /**
   * Creates the sweepers without starting them.
   *
   * @param clock the cluster clock
   */
  public Sweepers(ReplicatedShards shards, InstantSource clock, Scheduler scheduler) {
    thread = scheduler.fork("retention", 1);
    this.shards = shards;
    byShard = shards.map(shard -> new Sweeper(shard, clock, thread));
  }

  public void start() {
    shards.watch(shard -> byShard.get(shard.number()).start());
  }

  /** Returns whether retention is paused in a shard that this node leads. */
  public boolean isPaused() {
    return byShard.stream().anyMatch(Sweeper::isPaused);
  }

  @Override
  public void onChanged(int shard, Changes changes) {
    byShard.get(shard).onChanged(changes);
  }

  @Override
  public void close() {
    thread.close();
  }
}
