package org.raftbroker.raft.archive;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.time.BackgroundTasks;
import org.raftbroker.time.DaemonThreads;

/**
 * Keeps the archive and the catalog up to date for all shards that this node leads, using one
 * thread per shard.
 *
 * <p>Only the thread that owns the node may call {@link #start} and {@link #close}.
 */
public final class Archiver implements AutoCloseable {
  private static final long STOP_SECONDS = 10;

  private final ReplicatedShards shards;
  private final ArchiveContext context;
  private final BackgroundTasks tasks;
  private final List<ShardTier> tiers = new CopyOnWriteArrayList<>();
  private final List<Thread> threads = new CopyOnWriteArrayList<>();
  private final CountDownLatch closing = new CountDownLatch(1);

  public Archiver(ReplicatedShards shards, ArchiveContext context, BackgroundTasks tasks) {
    this.shards = shards;
    this.context = context;
    this.tasks = tasks;
  }

  public void start() {
    shards.watch(shard -> {
      ShardTier tier = new ShardTier(shard, context, tasks);
      Thread thread = new DaemonThreads("archiver-" + shard.number()).newThread(() -> run(tier));
      tiers.add(tier);
      threads.add(thread);
      thread.start();
    });
  }

  private void run(ShardTier tier) {
    try {
      long waitNanos = 0;
      while (!closing.await(waitNanos, TimeUnit.NANOSECONDS)) {
        waitNanos = tier.step();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt(); // closing
    }
  }

  /** Returns the status of each shard. Thread-safe. */
  public List<ArchiveStatus> status() {
    return tiers.stream().map(ShardTier::status).toList();
  }

  /**
   * Returns the archive problems of all shards, or an empty list if there are none. Thread-safe.
   */
  public List<String> problems() {
    return tiers.stream().flatMap(tier -> tier.problems().stream()).toList();
  }

  /**
   * Stops the threads. A running step is aborted at its next blocking call, and the next leader
   * repeats it.
   */
  @Override
  public void close() {
    closing.countDown();
    threads.forEach(Thread::interrupt);
    for (Thread thread : threads) {
      try {
        thread.join(TimeUnit.SECONDS.toMillis(STOP_SECONDS));
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return;
      }
    }
  }
}
