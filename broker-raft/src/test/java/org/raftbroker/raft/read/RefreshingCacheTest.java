package org.raftbroker.raft.read;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.raftbroker.time.SystemScheduler;

final class RefreshingCacheTest {
  private final List<String> asked = new ArrayList<>();
  private final List<CompletableFuture<Integer>> pending = new ArrayList<>();
  private final RefreshingCache<String, Integer> responses =
      new RefreshingCache<>(SystemScheduler.create("timer", 1), 2, -1, this::ask);

  @Test
  void returnsPlaceholderWhileFirstRequestIsInFlight() {
    assertThat(responses.get("a")).isEqualTo(-1);
    assertThat(responses.get("a")).isEqualTo(-1);
    assertThat(asked).containsExactly("a");

    pending.get(0).complete(5);

    assertThat(responses.get("a")).isEqualTo(5);
    assertThat(asked).containsExactly("a");
  }

  @Test
  void failedRefreshKeepsCachedValueAndBacksOff() {
    assertThat(responses.get("a")).isEqualTo(-1);
    pending.get(0).completeExceptionally(new IllegalStateException("nobody answers"));

    assertThat(responses.get("a")).isEqualTo(-1);
    assertThat(asked).containsExactly("a");
  }

  @Test
  void evictsLeastRecentlyUsedEntry() {
    responses.get("a");
    responses.get("b");
    pending.forEach(query -> query.complete(1));
    assertThat(responses.get("a")).isEqualTo(1);

    responses.get("c");

    assertThat(responses.get("a")).isEqualTo(1);
    assertThat(responses.get("b")).isEqualTo(-1);
  }

  private CompletableFuture<Integer> ask(String key) {
    asked.add(key);
    CompletableFuture<Integer> response = new CompletableFuture<>();
    pending.add(response);
    return response;
  }
}
