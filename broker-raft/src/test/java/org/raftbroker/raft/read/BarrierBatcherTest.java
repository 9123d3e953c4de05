package org.raftbroker.raft.read;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;

@Timeout(60)
final class BarrierBatcherTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  private final BlockingQueue<CompletableFuture<Void>> begun = new LinkedBlockingQueue<>();

  @AutoClose private final Scheduler timer = SystemScheduler.create("timer", 1);

  private final BarrierBatcher barriers = new BarrierBatcher(timer, this::begin);

  @Test
  void callersArrivingDuringABarrierShareTheNextBarrier() throws InterruptedException {
    CompletableFuture<Void> first = barriers.await();
    CompletableFuture<Void> second = barriers.await();
    CompletableFuture<Void> third = barriers.await();

    assertThat(begun).hasSize(1);
    begun.take().complete(null);
    assertThat(first).isCompleted();
    assertThat(second).isNotDone();
    begun.take().complete(null);
    assertThat(second).succeedsWithin(TIMEOUT);
    assertThat(third).succeedsWithin(TIMEOUT);
  }

  @Test
  void pollingCallerSharesTheNextBarrier() throws InterruptedException {
    CompletableFuture<Void> again = barriers.await().thenCompose(passed -> barriers.await());
    CompletableFuture<Void> other = barriers.await();

    begun.take().complete(null);
    begun.take().complete(null);

    assertThat(again).isCompleted();
    assertThat(other).isCompleted();
  }

  @Test
  void failedBarrierDoesNotBlockTheNextBarrier() throws InterruptedException {
    CompletableFuture<Void> first = barriers.await();
    CompletableFuture<Void> second = barriers.await();

    begun.take().completeExceptionally(new IllegalStateException("no majority"));

    assertThat(first).isCompletedExceptionally();
    assertThat(second).isNotDone();
    begun.take().complete(null);
    assertThat(second).succeedsWithin(TIMEOUT);
  }

  private CompletableFuture<Void> begin() {
    CompletableFuture<Void> barrier = new CompletableFuture<>();
    begun.add(barrier);
    return barrier;
  }
}
