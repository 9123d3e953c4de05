package org.raftbroker.time;

import java.time.Duration;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.random.RandomGenerator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The production scheduler.
 *
 * @param threads the executor, for example an event loop; it must not reject tasks until it is shut
 *     down
 */
public record SystemScheduler(ScheduledExecutorService threads, BackgroundTasks tasks)
    implements Scheduler {
  private static final Logger log = LoggerFactory.getLogger(SystemScheduler.class);

  public SystemScheduler(ScheduledExecutorService threads) {
    this(threads, new BackgroundTasks(System::nanoTime));
  }

  /** Returns a scheduler whose daemon threads have the given name and start lazily. */
  public static Scheduler create(String name, int threads) {
    return new SystemScheduler(pool(name, threads));
  }

  private static ScheduledExecutorService pool(String name, int threads) {
    var pool = new ScheduledThreadPoolExecutor(threads, new DaemonThreads(name));
    pool.setRemoveOnCancelPolicy(true);
    return pool;
  }

  @Override
  public long nanoTime() {
    return System.nanoTime();
  }

  @Override
  public RandomGenerator random() {
    return ThreadLocalRandom.current();
  }

  @Override
  public void execute(Runnable task) {
    try {
      threads.execute(() -> run(task));
    } catch (RejectedExecutionException closed) {
      log.atDebug().log("task submitted after shutdown");
    }
  }

  @Override
  public Timer schedule(Duration delay, Runnable task) {
    try {
      Future<?> future = threads.schedule(() -> run(task), delay.toNanos(), TimeUnit.NANOSECONDS);
      return () -> future.cancel(false);
    } catch (RejectedExecutionException closed) {
      return () -> {};
    }
  }

  /**
   * Runs a task and reports any failure, which the executor would otherwise swallow in a future.
   */
  private void run(Runnable task) {
    try {
      task.run();
    } catch (RuntimeException | Error e) {
      tasks.reportUncaught(e);
    }
  }

  @Override
  public Scheduler fork(String name, int count) {
    return new SystemScheduler(pool(name, count), tasks);
  }

  @Override
  public void close() {
    threads.shutdownNow();
  }
}
