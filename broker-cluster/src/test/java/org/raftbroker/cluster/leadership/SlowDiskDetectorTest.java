package org.raftbroker.cluster.leadership;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

final class SlowDiskDetectorTest {
  private final SlowDiskDetector detector = new SlowDiskDetector();

  @Test
  void reportsADiskThatStaysMuchSlowerThanAPeer() {
    assertThat(at(100, 120, 1)).isNull();
    assertThat(at(129, 120, 1)).isNull();

    assertThat(at(130, 120, 90, 2))
        .isEqualTo("an fsync takes 120 ms on this node's disk, but 2 ms on a peer's");
    assertThat(at(131, 1, 1)).isNull();
    assertThat(at(132, 120, 1)).as("the period starts again").isNull();
  }

  @Test
  void ignoresFastDisksEquallySlowDisksAndMissingPeers() {
    for (long[] millis : new long[][] {{24, 0}, {120, 100}, {120}}) {
      long[] peers = Arrays.copyOfRange(millis, 1, millis.length);
      assertThat(at(0, millis[0], peers)).isNull();
      assertThat(at(60, millis[0], peers)).isNull();
    }
  }

  private @Nullable String at(long seconds, long millis, long... peers) {
    return detector.observe(
        millis,
        Arrays.stream(peers)
            .mapToObj(peer -> new Health(0, 0, 0, false, peer, true, false, false))
            .toList(),
        Duration.ofSeconds(seconds).toNanos());
  }
}
