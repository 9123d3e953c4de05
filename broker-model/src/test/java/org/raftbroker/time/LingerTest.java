package org.raftbroker.time;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

class LingerTest {
  private static final long MILLIS = TimeUnit.MILLISECONDS.toNanos(1);

  private final CountDownLatch over = new CountDownLatch(1);
  private long now = 1_000 * MILLIS;
  @AutoClose private final Scheduler timer = new ClockedScheduler(() -> now);
  private final Linger linger = new Linger(timer, over::countDown);

  @Test
  void singleCallerNeverLingers() {
    assertThat(linger.shouldLinger(1, 300)).as("the first message").isFalse();
    linger.responded(1, 0, now - 2 * MILLIS);
    assertThat(linger.shouldLinger(1, 300)).isFalse();
  }

  @Test
  void lingersUntilAllSynchronousCallersSendAgain() throws Exception {
    linger.responded(8, 2, now - 2 * MILLIS);
    assertThat(linger.shouldLinger(9, 2_700)).isTrue();
    assertThat(linger.shouldLinger(10, 3_000)).isFalse();
    assertThat(over.await(30, TimeUnit.SECONDS)).as("the timer sends what waits").isTrue();
  }

  /**
   * Regression test: every batch waited for requests that never arrived, which doubled the latency.
   */
  @Test
  void rarelyLingersForAsynchronousTraffic() {
    int waits = 0;
    for (int round = 0; round < 160; round++) {
      linger.responded(6, 6, now - 2 * MILLIS);
      waits += linger.shouldLinger(6, 1_800) ? 1 : 0;
    }

    assertThat(waits).isEqualTo(10);
  }

  @Test
  void smallCoincidentalBatchDoesNotTriggerLinger() {
    linger.responded(3, 0, now - 2 * MILLIS);
    assertThat(linger.shouldLinger(1, 300)).isFalse();
  }

  @Test
  void capsLingerAtPreviousCommitLatency() {
    linger.responded(8, 2, now - 2 * MILLIS);
    now += 2 * MILLIS - 1;
    assertThat(linger.shouldLinger(4, 1_200)).isTrue();
    now += 1;
    assertThat(linger.shouldLinger(4, 1_200)).isFalse();
  }

  @Test
  void capsLingerAfterASlowEntry() {
    linger.responded(8, 2, now - 10_000 * MILLIS);
    now += 5 * MILLIS;
    assertThat(linger.shouldLinger(4, 1_200)).isFalse();
  }

  @Test
  void sendsLargeEntryImmediately() {
    linger.responded(8, 2, now - 2 * MILLIS);
    assertThat(linger.shouldLinger(4, 16 << 10)).isFalse();
  }
}
