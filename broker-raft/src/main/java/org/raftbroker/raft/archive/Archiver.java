package org.raftbroker.raft.archive;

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
import org.raftbroker.raft.archive.ShardArchiver.Result;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.StoreException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Moves the backlog of all shards that this node leads to the archive, each shard on a thread of
 * its own. While the archive or the catalog fails, it retries at growing intervals, and logs only
 * the beginning and the end of the failure.
 *
 * <p>Only the thread that owns the node may call {@link #start} and {@link #close}.
 */
public final class Archiver implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(Archiver.class);

  /** How long it takes to notice new work, or new leadership. */
  private static final long POLL_MILLIS = 200;

  private static final long MAX_RETRY_MILLIS = 10_000;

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
      ArchiveObserver observer) {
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
                observer);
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
    private long retryMillis = POLL_MILLIS;
    private volatile @Nullable String problem;

    ShardThread(int shard, ShardArchiver archiver, ArchiveObserver observer) {
      super("archiver-" + shard);
      this.shard = shard;
      this.archiver = archiver;
      this.observer = observer;
      setDaemon(true);
    }

    @Override
    public void run() {
      try {
        long waitMillis = 0;
        while (!closing.await(waitMillis, TimeUnit.MILLISECONDS)) {
          waitMillis = stepOrFail();
        }
      } catch (InterruptedException e) {
        return; // closing
      }
    }

    /** Takes a step, and returns how long to wait until the next one, in milliseconds. */
    private long stepOrFail() throws InterruptedException {
      try {
        Result result = archiver.step();
        problemIsOver(result);
        return switch (result) {
          case MORE -> 0;
          case CAUGHT_UP -> intervalMillis;
          case IDLE, NOT_LEADING -> Math.min(POLL_MILLIS, intervalMillis);
        };
      } catch (ArchiveException e) {
        failed(String.valueOf(e.getMessage()), null);
      } catch (NotProposedException | StoreException | BrokerException e) {
        // Leadership is moving, or the replica is out of service, which is reported elsewhere.
        return POLL_MILLIS;
      } catch (RuntimeException e) {
        failed("internal error; the log of this node has the cause", e);
      }
      retryMillis = Math.min(MAX_RETRY_MILLIS, 2 * retryMillis);
      return retryMillis;
    }

    private void problemIsOver(Result result) {
      retryMillis = POLL_MILLIS;
      boolean solved = problem != null && result != Result.NOT_LEADING;
      problem = null; // solved, or now the problem of another leader
      if (solved) {
        log.atInfo().addKeyValue("shard", shard).log("archiving resumed");
      }
    }

    private void failed(String why, @Nullable RuntimeException defect) {
      observer.onArchiveFailure(shard);
      if (!why.equals(problem)) {
        problem = why;
        (defect == null ? log.atWarn() : log.atError().setCause(defect))
            .addKeyValue("shard", shard)
            .addKeyValue("why", why)
            .log("archiving has stopped; messages stay in the stores until it resumes");
      }
    }
  }
}
