package org.raftbroker.raft.read;

import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.time.Linger;
import org.raftbroker.time.Scheduler;

/**
 * Coalesces read barriers. Callers that arrive while a barrier is in flight share the next barrier,
 * which starts after they have all arrived. That barrier {@linkplain Linger lingers} for callers
 * that just received a response, because polling clients retry immediately. Thread-safe.
 */
final class BarrierBatcher {
  private final Scheduler timer;
  private final Supplier<CompletableFuture<Void>> barrier;

  // Guarded by "this".
  private final Linger linger;
  private boolean inProgress;
  private CompletableFuture<Void> next = new CompletableFuture<>();
  private int waiting;

  BarrierBatcher(Scheduler timer, Supplier<CompletableFuture<Void>> barrier) {
    this.timer = timer;
    this.barrier = barrier;
    this.linger = new Linger(timer, this::beginIfDue);
  }

  CompletableFuture<Void> await() {
    CompletableFuture<Void> mine;
    synchronized (this) {
      waiting++;
      mine = next;
    }
    beginIfDue();
    return mine;
  }

  private void beginIfDue() {
    Round round;
    synchronized (this) {
      if (inProgress || waiting == 0 || linger.shouldLinger(waiting, 0)) {
        return;
      }
      round = new Round(next, waiting, timer.nanoTime());
      inProgress = true;
      next = new CompletableFuture<>();
      waiting = 0;
    }
    var _ = barrier.get().whenComplete((done, failure) -> finish(round, failure));
  }

  private void finish(Round round, @Nullable Throwable failure) {
    synchronized (this) {
      inProgress = false;
      linger.responded(round.callers, waiting, round.startNanos);
    }
    if (failure == null) {
      round.passed.complete(null);
    } else {
      round.passed.completeExceptionally(failure);
    }
    beginIfDue();
  }

  private record Round(CompletableFuture<Void> passed, int callers, long startNanos) {}
}
