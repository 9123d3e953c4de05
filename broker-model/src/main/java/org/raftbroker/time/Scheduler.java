package org.raftbroker.time;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * Runs tasks, and is the only source of elapsed time and of randomness for the code that receives
 * it. A seed can therefore replay that code (as in FoundationDB's simulation; Zhou et al., SIGMOD
 * 2021).
 *
 * <p>With one thread, tasks that {@link #execute} accepts run in call order. An exception of a task
 * is reported as a defect, and does not affect other tasks. After {@link #close}, tasks are
 * dropped. Any thread; nothing blocks.
 */
public interface Scheduler extends Executor, AutoCloseable {
  /** A task that runs later. */
  interface Timer {
    /** Prevents the runs that have not begun. */
    void cancel();
  }

  /** Returns nanoseconds since an arbitrary moment. Only differences have a meaning. */
  long nanoTime();

  /** Returns random numbers for the calling thread. Not for secrets. */
  RandomGenerator random();

  /** Runs a task once, after at least this delay. */
  Timer schedule(Duration delay, Runnable task);

  /** Returns a scheduler with the same time and its own threads, which the caller must close. */
  Scheduler fork(String name, int threads);

  /** Drops the waiting tasks and interrupts the running ones, without waiting for them. */
  @Override
  void close();

  /** Returns the background tasks, which this scheduler shares with its forks. */
  BackgroundTasks tasks();

  /** Registers a {@link BackgroundTask}, and runs its step periodically until {@link #close}. */
  default void repeat(String name, Duration delay, Duration period, BackgroundTask.Step step) {
    BackgroundTask task =
        tasks().register(name).withTimeout(BackgroundTask.DEFAULT_TIMEOUT.plus(period));
    every(delay, period, () -> task.run(step));
  }

  /**
   * Runs a task after a delay, and again a period after the end of each run, even a failed one.
   * Work that lasts as long as the node must run as a {@link BackgroundTask}; see {@link #repeat}.
   */
  default Timer every(Duration delay, Duration period, Runnable task) {
    AtomicBoolean cancelled = new AtomicBoolean();
    schedule(
        delay,
        new Runnable() {
          @Override
          public void run() {
            if (!cancelled.get()) {
              try {
                task.run();
              } finally {
                schedule(period, this);
              }
            }
          }
        });
    return () -> cancelled.set(true);
  }

  /** Returns a future that completes on this scheduler after a delay. */
  default CompletableFuture<Void> after(Duration delay) {
    CompletableFuture<Void> over = new CompletableFuture<>();
    schedule(delay, () -> over.complete(null));
    return over;
  }

  /** Fails a future with a {@link TimeoutException} unless it completes in time, and returns it. */
  default <T extends @Nullable Object> CompletableFuture<T> within(
      Duration timeout, CompletableFuture<T> future) {
    if (!future.isDone()) {
      Timer timer = schedule(timeout, () -> future.completeExceptionally(new TimeoutException()));
      var unused = future.whenComplete((result, failure) -> timer.cancel());
    }
    return future;
  }
}
