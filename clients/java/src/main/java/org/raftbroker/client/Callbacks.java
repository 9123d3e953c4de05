package org.raftbroker.client;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * Completes the futures that callers hold, and so runs their callbacks. A callback may block: it
 * never delays the client's own threads, and other futures only for a moment. One thread runs all
 * callbacks that are fast. A second one stands by, and takes over when the first is stuck. Idle
 * threads end by themselves. Thread-safe.
 */
final class Callbacks {
  private static final long STUCK_NANOS = 1_000_000;

  private final Executor threads = Executors.newCachedThreadPool(new Daemons("callback"));

  // Guarded by this. Has at most one element for each call or message in progress.
  private final Queue<Runnable> waiting = new ArrayDeque<>();
  private long begun;
  private int running;
  private boolean hasStandby;

  /** Returns the caller's copy of one of the client's futures. Cancelling it cancels the call. */
  <T> CompletableFuture<T> handOver(CompletableFuture<T> own) {
    CompletableFuture<T> copy = new CompletableFuture<>();
    var unused =
        own.whenComplete(
            (value, failure) ->
                add(
                    failure == null
                        ? () -> copy.complete(value)
                        : () -> copy.completeExceptionally(failure)));
    var unusedToo = copy.whenComplete((value, failure) -> own.cancel(false));
    return copy;
  }

  private synchronized void add(Runnable completion) {
    waiting.add(completion);
    callStandby();
  }

  private void callStandby() {
    if (!hasStandby && !waiting.isEmpty()) {
      hasStandby = true;
      threads.execute(this::standBy);
    }
  }

  private void standBy() {
    for (long seen = watch(-1); seen >= 0; seen = watch(seen)) {
      LockSupport.parkNanos(STUCK_NANOS);
    }
    for (Runnable completion = next(); completion != null; completion = next()) {
      completion.run();
    }
  }

  /** Returns how many completions have begun; -1 if the standby should stop watching, and work. */
  private synchronized long watch(long seen) {
    if (running > 0 && begun != seen && !waiting.isEmpty()) {
      return begun;
    }
    hasStandby = false;
    running++;
    return -1;
  }

  private synchronized @Nullable Runnable next() {
    Runnable completion = waiting.poll();
    if (completion == null) {
      running--;
    } else {
      begun++;
      callStandby();
    }
    return completion;
  }
}
