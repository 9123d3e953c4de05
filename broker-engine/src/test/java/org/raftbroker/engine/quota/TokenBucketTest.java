package org.raftbroker.engine.quota;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

final class TokenBucketTest {
  private static final long MILLI = 1_000_000;
  private final TokenBucket rate = new TokenBucket(0);

  @Test
  void limitsBurstToOneSecondOfTokensAfterIdling() {
    int admitted = 0;
    for (long millis = 60_000; millis < 70_000; millis++) {
      if (rate.waitMillis(100, millis * MILLI) == 0) {
        rate.use(1);
        admitted++;
      }
    }

    assertThat(admitted).isBetween(1_099, 1_101);
  }

  @Test
  void oversizedRequestDelaysLaterRequests() {
    rate.use(500);

    assertThat(rate.waitMillis(100, 0)).isEqualTo(4_001);
    assertThat(rate.waitMillis(100, 4_001 * MILLI)).isZero();
  }
}
