package org.raftbroker.raft.archive;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.archive.Proposals.NotProposedException;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.BackgroundTasks;

/**
 * Moves the backlog of all shards that this node leads to the archive, each shard on a thread of
 * its own. While the archive or the catalog fails, it retries at growing intervals.
 *
 * <p>Only the thread that owns the node may call {@link #start} and {@link #close}.
 */
public final class Archiver implements AutoCloseable {

  /** How long it takes to notice new work, or new leadership. */
  private static final long POLL_MILLIS = 200;

  private static final long MAX_RETRY_MILLIS = 10_000;

  /** Long, because the first step after a recovery reads the whole catalog. */
  private static final Duration STEP_TIMEOUT = Duration.ofMinutes(30);

  private final ReplicatedShards shards;
  private final Function<ReplicatedShard, ShardThread> newThread;
  private final List<ShardThread> threads = new CopyOnWriteArrayList<>();
  private final CountDownLatch closing = new CountDownLatch(1);
  private final long intervalMillis;

  /**
   * @param recover whether empty shards may start from what the catalog knows of them
   */
  public Archiver(
      ReplicatedShards shards,
      Archive archive,
      Catalog catalog,
      ArchiveConfig config,
      boolean recover,
      LongSupplier clockMillis,
      ArchiveObserver observer,
      BackgroundTasks tasks) {
    this.intervalMillis = config.interval().toMillis();
    this.shards = shards;
    long maxUnsettledBytes = Runtime.getRuntime().maxMemory() / 8;
    this.newThread =
        shard ->
            new ShardThread(
                shard.number(),
                new ShardArchiver(
                    shard,
                    archive,
                    catalog,
                    config,
                    maxUnsettledBytes,
                    recover,
                    clockMillis,
                    observer),
                observer,
                tasks.register("archive", shard.number()).withTimeout(STEP_TIMEOUT));
  }

  public void start() {
    shards.watch(
        shard -> {
          ShardThread thread = newThread.apply(shard);
          threads.add(thread);
          thread.start();
        });
  }

  /** Returns why shards that this node leads are not being archived now; empty if all are. */
  public List<String> problems() {
    List<String> problems = new ArrayList<>();
    for (ShardThread thread : threads) {
      String problem = thread.problem;
      if (problem != null) {
        problems.add("shard " + thread.shard + " is not archived: " + problem);
      }
    }
    return problems;
  }

  /** Stops the threads. A step ends at its next wait, and the next leader repeats it. */
  @Override
  public void close() {
    closing.countDown();
    threads.forEach(ShardThread::interrupt);
    for (ShardThread thread : threads) {
      try {
        thread.join(TimeUnit.SECONDS.toMillis(10));
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return;
      }
    }
  }

  private final class ShardThread extends Thread {
    private final int shard;
    private final ShardArchiver archiver;
    private final ArchiveObserver observer;
    private final BackgroundTask task;
    private long retryMillis = POLL_MILLIS;
    private long waitMillis;
    private volatile @Nullable String problem;

    ShardThread(int shard, ShardArchiver archiver, ArchiveObserver observer, BackgroundTask task) {
      super("archiver-" + shard);
      this.shard = shard;
      this.archiver = archiver;
      this.observer = observer;
      this.task = task;
      setDaemon(true);
    }

    @Override
    public void run() {
      try {

        while (!closing.await(waitMillis, TimeUnit.MILLISECONDS)) {
          task.run(this::step);
        }
      } catch (InterruptedException e) {
        return; // closing
      }
    }

    /** Takes a step, and sets the time until the next one. */
    private void step() throws InterruptedException {
      waitMillis = POLL_MILLIS;
      try {
        waitMillis =
            switch (archiver.step()) {
              case MORE -> 0;
              case CAUGHT_UP -> intervalMillis;
              case IDLE, NOT_LEADING -> Math.min(POLL_MILLIS, intervalMillis);
            };
        retryMillis = POLL_MILLIS;
        problem = null; // solved, or now the problem of another leader
      } catch (NotProposedException | StoreException | BrokerException e) {
        throw e; // no backoff: leadership is moving, or the replica is out of service
      } catch (RuntimeException e) {
        observer.onArchiveFailure(shard);
        problem =
            e instanceof ArchiveException
                ? e.getMessage()
                : "internal error; the log of this node has the cause";
        retryMillis = Math.min(MAX_RETRY_MILLIS, 2 * retryMillis);
        waitMillis = retryMillis;
        throw e;
      }
    }
  }
}
