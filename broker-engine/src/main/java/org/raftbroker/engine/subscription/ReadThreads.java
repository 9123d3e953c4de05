package org.raftbroker.engine.subscription;

import java.util.concurrent.RejectedExecutionException;
import org.raftbroker.time.FairQueue;
import org.raftbroker.time.Scheduler;

/**
 * The threads that read stores for subscriptions, so that event loops and apply threads never block
 * on the disk. Thread-safe and non-blocking.
 *
 * <p>This class also limits the number of message batches that have been read but not sent, across
 * all subscriptions: a read starts when one of the {@link Permits} is free. Reads that wait for the
 * archive or for another node have their own permits, so they cannot delay reads of the local
 * store.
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
  final Permits here;

  /** Permits for reads that wait for the archive or another node. */
  final Permits elsewhere;

  ReadThreads(Scheduler scheduler, int threadCount) {
    threads = scheduler.fork("delivery-read", threadCount);
    here = new Permits(threadCount * RUNS_PER_THREAD);
    elsewhere = new Permits(threadCount * RUNS_PER_THREAD);
  }

  int batchesInMemory() {
    return here.taken() + elsewhere.taken();
  }

  /** Stops the threads. Reads that are waiting for a permit are dropped. */
  @Override
  public void close() {
    here.close();
    elsewhere.close();
    threads.close();
  }

  /**
   * Permits for a fixed number of message batches in memory. While a subscription waits for a
   * permit, it holds only its cursor. It waits for one permit at a time, so the queue is never
   * longer than the number of subscriptions. Tenants are served round-robin.
   */
  final class Permits {
    private final int count;

    // Guarded by this.
    private final FairQueue<Runnable> waiting = new FairQueue<>();
    private int free;
    private boolean closed;

    private Permits(int count) {
      this.count = count;
      this.free = count;
    }

    /**
     * Runs a read as soon as a permit is free. The caller must call {@link #leave()} exactly once
     * afterwards, unless the read is rejected because the threads are closed.
     */
    synchronized void read(String tenant, Runnable read) {
      if (closed) {
        throw new RejectedExecutionException("the read thread pool is shut down");
      }
      if (free == 0) {
        waiting.add(tenant, read);
        return;
      }
      threads.execute(read);
      free--;
    }

    /** Releases the permit after the batch has been sent or dropped. */
    synchronized void leave() {
      Runnable next = waiting.poll();
      if (next == null || closed) {
        free++;
      } else {
        threads.execute(next);
      }
    }

    private synchronized int taken() {
      return count - free;
    }

    private synchronized void close() {
      closed = true;
      waiting.clear();
    }
  }
}
