package org.raftbroker.time;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * Runs tasks, and is the only source of elapsed time and of randomness for the code that uses it.
 * That code can therefore be replayed deterministically from a seed (as in FoundationDB's
 * simulation; Zhou et al., SIGMOD 2021).
 *
 * <p>With one thread, tasks passed to {@link #execute} run in submission order. An exception thrown
 * by a task is reported as a bug, and does not affect other tasks. After {@link #close}, tasks are
 * dropped. Thread-safe and non-blocking.
 */
public interface Scheduler extends Executor, AutoCloseable {
  /**
   * The size of each pool that reads from disk: one thread per CPU and per 100 MiB of heap, from 2
   * to 16.
   */
  int READ_THREADS =
      (int)
          Math.max(
              2,
              Math.min(
                  Math.min(Runtime.getRuntime().availableProcessors(), 16),
                  Runtime.getRuntime().maxMemory() / (100 << 20)));

  /** A handle to a scheduled task. */
  interface Timer {
    /** Cancels all runs that have not started. */
    void cancel();
  }

  /** Returns nanoseconds since an arbitrary origin. Only differences are meaningful. */
  long nanoTime();

  /** Returns a random generator for the calling thread. Not cryptographically secure. */
  RandomGenerator random();

  /** Runs a task once, after at least this delay. */
  Timer schedule(Duration delay, Runnable task);

  /** Returns a scheduler with the same clock and its own threads, which the caller must close. */
  Scheduler fork(String name, int threads);

  /** Discards queued tasks and interrupts running tasks, without awaiting termination. */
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
   * Runs a task after an initial delay, and then with a fixed delay between runs, even after a
   * failure. Work that continues for the node's lifetime must run as a {@link BackgroundTask}; see
   * {@link #repeat}.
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

  /**
   * Applies a timeout to a future and returns that future. On timeout, the future fails with a
   * {@link TimeoutException}.
   */
  default <T extends @Nullable Object> CompletableFuture<T> within(
      Duration timeout, CompletableFuture<T> future) {
    if (!future.isDone()) {
      Timer timer = schedule(timeout, () -> future.completeExceptionally(new TimeoutException()));
      var _ = future.whenComplete((result, failure) -> timer.cancel());
    }
    return future;
  }
}
