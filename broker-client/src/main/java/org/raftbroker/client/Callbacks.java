package org.raftbroker.client;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import org.jspecify.annotations.Nullable;

/**
 * Completes the futures that callers hold, and so runs their callbacks. A callback may block: it
 * delays neither the client's own threads nor another future. Idle threads end by themselves.
 * Thread-safe.
 */
final class Callbacks {
  private final Executor threads = Executors.newCachedThreadPool(new Daemons("callback"));

  // Guarded by this. Has at most one element for each call or message in progress.
  private final Queue<Runnable> waiting = new ArrayDeque<>();
  private boolean threadDue;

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
    addThreadIfNeeded();
  }

  /** Keeps one thread on its way while completions wait, so fast callbacks need few threads. */
  private void addThreadIfNeeded() {
    if (!threadDue && !waiting.isEmpty()) {
      threadDue = true;
      threads.execute(this::work);
    }
  }

  private void work() {
    for (Runnable completion = next(true); completion != null; completion = next(false)) {
      completion.run();
    }
  }

  private synchronized @Nullable Runnable next(boolean first) {
    threadDue &= !first;
    Runnable completion = waiting.poll();
    addThreadIfNeeded();
    return completion;
  }
}
