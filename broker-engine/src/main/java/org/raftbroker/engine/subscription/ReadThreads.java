package org.raftbroker.engine.subscription;

import org.raftbroker.time.FairLimiter;
import org.raftbroker.time.Scheduler;

/**
 * The threads that read stores for subscriptions, so that event loops and apply threads never block
 * on the disk. Thread-safe and non-blocking.
 *
 * <p>This class also limits the number of message batches that have been read but not sent, across
 * all subscriptions: a read starts when a permit is free, and a subscription holds only its cursor
 * until then. Reads that wait for the archive or for another node have their own permits, so they
 * cannot delay reads of the local store.
 */
final class ReadThreads implements AutoCloseable {
  /**
   * The number of read permits per thread. Having several lets a thread read the next batch while
   * an event loop sends the previous batch.
   */
  static final int RUNS_PER_THREAD = 4;

  /** Runs tasks that need no permit because they do not read messages. */
  final Scheduler threads;

  /** Permits for reads of the local store. */
  final FairLimiter here;

  /** Permits for reads that wait for the archive or another node. */
  final FairLimiter elsewhere;

  ReadThreads(Scheduler scheduler, int threadCount) {
    threads = scheduler.fork("delivery-read", threadCount);
    here = new FairLimiter(threads, threadCount * RUNS_PER_THREAD, Integer.MAX_VALUE);
    elsewhere = new FairLimiter(threads, threadCount * RUNS_PER_THREAD, Integer.MAX_VALUE);
  }

  int batchesInMemory() {
    return (int) (here.weight() + elsewhere.weight());
  }

  /** Stops the threads. Reads that are waiting for a permit are dropped. */
  @Override
  public void close() {
    threads.close();
  }
}
