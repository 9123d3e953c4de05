package org.raftbroker.server.access;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

final class LogRateLimitTest {
  private long now;
  private final LogRateLimit limit = new LogRateLimit(1, () -> now);

  @Test
  void logsRepeatedEventOncePerMinute() {
    List<Integer> admitted = new ArrayList<>();
    for (int second = 0; second < 150; second++) {
      now = TimeUnit.SECONDS.toNanos(second);
      if (limit.admits("127.0.0.2", "Publish")) {
        admitted.add(second);
      }
    }

    assertThat(admitted).containsExactly(0, 60, 120);
  }

  @Test
  void limitsLogVolumeAcrossManyAddresses() {
    assertThat(IntStream.range(0, 5_000).filter(i -> limit.admits("::" + i, "Publish")))
        .hasSize(LogRateLimit.MAX_KEYS + 1);
  }
}
