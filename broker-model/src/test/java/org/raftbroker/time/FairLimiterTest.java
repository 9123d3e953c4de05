package org.raftbroker.time;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class FairLimiterTest {
  private final FairLimiter limiter = new FairLimiter(Runnable::run, 1, 3);

  @Test
  void servesKeysRoundRobinWithSeparateQueueLimits() {
    CompletableFuture<Boolean> running = new CompletableFuture<>();
    var unused = limiter.compose("a", () -> running);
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
}
