package org.raftbroker.client;

import io.grpc.Context;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * Completes the futures returned to callers, which runs their callbacks in the context of the call.
 * A blocking callback never delays the client's internal threads, and delays other futures only
 * briefly. A single thread runs all fast callbacks, and a standby thread takes over if that thread
 * blocks. Idle threads exit. Thread-safe.
 */
final class Callbacks {
  private static final long STUCK_NANOS = 1_000_000;

  private final Executor threads = Executors.newCachedThreadPool(new Daemons("callback"));

  // Pending completions, at most one per in-flight call or message. Guarded by this.
  private final Queue<Runnable> waiting = new ArrayDeque<>();
  private long begun;
  private int running;
  private boolean hasStandby;

  /** Returns a caller-facing copy of an internal future. Cancelling the copy cancels the call. */
  <T> CompletableFuture<T> handOver(CompletableFuture<T> own) {
    return handOver(own, new CompletableFuture<>());
  }

  <T> CompletableFuture<T> handOver(CompletableFuture<T> own, CompletableFuture<T> copy) {
    // The OpenTelemetry agent keeps its trace context in gRPC's. A fork has no deadline.
    Context caller = Context.current().fork();
    var _ =
        own.whenComplete((value, failure) ->
            add(
                caller.wrap(() -> {
                  var _ =
                      failure == null ? copy.complete(value) : copy.completeExceptionally(failure);
                })));
    // Unlike a dependent stage, allOf does not count as reading the result; see UnreadFailures.
    var _ = CompletableFuture.allOf(copy).whenComplete((value, failure) -> own.cancel(false));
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

  /**
   * Returns the number of completions started, or -1 if the standby thread should stop monitoring
   * and take over.
   */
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
