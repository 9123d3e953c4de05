package org.raftbroker.server;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.TestShard;

class WarmUpLeadershipTest {
  @TempDir private Path directory;
  private final AtomicLong nanos = new AtomicLong();

  @Test
  void nodeThatCannotBecomeReadyRequestsLeadershipEventually() {
    try (TestShard shard = new TestShard(directory)) {
      WarmUp warmUp = failingWarmUp(shard);

      nanos.set(Duration.ofSeconds(64).toNanos());
      assertThat(warmUp.allowsLeadership()).isFalse();
      nanos.set(Duration.ofSeconds(66).toNanos());
      assertThat(warmUp.allowsLeadership()).isTrue();
    }
  }

  @Test
  void failedWarmUpBlocksNeitherReadinessNorLeadership() {
    try (TestShard shard = new TestShard(directory)) {
      WarmUp warmUp = failingWarmUp(shard);

      warmUp.begin(Runnable::run);

      assertThat(warmUp.isOver()).isTrue();
      assertThat(warmUp.allowsLeadership()).isTrue();
    }
  }

  private WarmUp failingWarmUp(TestShard shard) {
    return new WarmUp(
        Duration.ofSeconds(5),
        shard.shards,
        client -> {
          throw new IOException("No space left on device");
        },
        nanos::get);
  }
}
