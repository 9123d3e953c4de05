package org.raftbroker.time;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class FairLimiterTest {
  private final FairLimiter limiter = new FairLimiter(Runnable::run, 1, 3);

  @Test
  void servesKeysRoundRobinWithSeparateQueueLimits() {
    CompletableFuture<Boolean> running = new CompletableFuture<>();
    var _ = limiter.compose("a", () -> running);
    List<String> order = new ArrayList<>();
    List<CompletableFuture<Boolean>> results =
        Stream.of("a", "a", "a", "a", "b")
            .map(key -> limiter.supply(key, () -> order.add(key)))
            .toList();
    assertThat(order).isEmpty();

    running.completeExceptionally(new IllegalStateException("a failure releases the permit"));

    assertThat(order).containsExactly("a", "b", "a", "a");
    assertThat(results.get(3)).isCompletedExceptionally();
  }

  @Test
  void inlineTaskUsesTheExecutorOnlyAfterWaiting() {
    List<Runnable> executor = new ArrayList<>();
    FairLimiter single = new FairLimiter(executor::add, 1, 3);
    CompletableFuture<Boolean> running = new CompletableFuture<>();
    var first = single.composeInline("a", () -> running);
    var second = single.composeInline("a", () -> CompletableFuture.completedFuture(true));

    running.complete(true);

    assertThat(first).isCompleted();
    assertThat(second).isNotDone();
    executor.remove(0).run();
    assertThat(second).isCompleted();
  }

  @Test
  void stuckKeyLeavesHalfOfASharedLimit() {
    FairLimiter shared = FairLimiter.shared(100);

    long admitted =
        IntStream.range(0, 20).filter(i -> shared.permit("stuck", 10).acquire(() -> {})).count();

    assertThat(admitted).isEqualTo(5);
    assertThat(shared.permit("other", 1_000).acquire(() -> {})).isTrue();
  }

  @Test
  void partialReleaseAdmitsWaitersInOrderAndSkipsCancelledOnes() {
    FairLimiter perKey = FairLimiter.perKey(10);
    List<Integer> order = new ArrayList<>();
    List<FairLimiter.Permit> permits =
        IntStream.range(0, 4).mapToObj(i -> perKey.permit("a", 10)).toList();
    permits.forEach(permit -> permit.acquire(() -> order.add(permits.indexOf(permit))));

    permits.get(1).release();
    permits.get(0).release(1);

    assertThat(order).containsExactly(2);
    assertThat(perKey.waiting()).isOne();
    permits.forEach(FairLimiter.Permit::release);
    assertThat(perKey.weight()).isZero();
  }
}
