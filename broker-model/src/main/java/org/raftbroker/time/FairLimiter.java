package org.raftbroker.time;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

/**
 * Limits the number of concurrent tasks, and starts waiting tasks round-robin by key, usually a
 * tenant. One key's backlog can therefore put only a few tasks ahead of other keys or other users
 * of the executor. Thread-safe and non-blocking.
 */
public final class FairLimiter {
  private final Executor executor;
  private final int maxWaitingPerKey;

  // Guarded by "this".
  private final FairQueue<Runnable> waiting = new FairQueue<>();
  private int freePermits;

  public FairLimiter(Executor executor, int permits, int maxWaitingPerKey) {
    this.executor = executor;
    this.freePermits = permits;
    this.maxWaitingPerKey = maxWaitingPerKey;
  }

  /**
   * Works like {@link #compose}, but releases the permit as soon as the task returns its future.
   */
  public <T extends @Nullable Object> CompletableFuture<T> start(
      String key, Supplier<CompletableFuture<T>> task) {
    return supply(key, () -> new Started<>(task.get())).thenCompose(Started::result);
  }

  private record Started<T extends @Nullable Object>(CompletableFuture<T> result) {}

  /** Works like {@link #compose} for a synchronous task. */
  public <T extends @Nullable Object> CompletableFuture<T> supply(String key, Supplier<T> task) {
    return compose(key, () -> CompletableFuture.completedFuture(task.get()));
  }

  /**
   * Starts a task on the executor, and holds a permit until its future completes.
   *
   * @return the task's result; fails with {@link Reason#TOO_MANY_PENDING} if the key's queue is
   *     full
   */
  public <T extends @Nullable Object> CompletableFuture<T> compose(
      String key, Supplier<CompletableFuture<T>> task) {
    CompletableFuture<Boolean> permit = new CompletableFuture<>();
    CompletableFuture<T> result = permit.thenCompose(granted -> task.get());
    var unused = result.whenComplete((value, failure) -> release());
    Runnable start = () -> permit.complete(true);
    synchronized (this) {
      if (waiting.size(key) >= maxWaitingPerKey) {
        return CompletableFuture.failedFuture(
            new BrokerException(
                Reason.TOO_MANY_PENDING,
                "this node has reached its limit of %s queued requests of this type; retry later"
                    .formatted(maxWaitingPerKey)));
      }
      if (freePermits == 0) {
        waiting.add(key, start);
        // Return a copy, so that a caller's timeout cannot release the permit early.
        return result.copy();
      }
      freePermits--;
    }
    executor.execute(start);
    return result.copy();
  }

  private void release() {
    Runnable next;
    synchronized (this) {
      next = waiting.poll();
      if (next == null) {
        freePermits++;
        return;
      }
    }
    executor.execute(next);
  }
}
