package org.raftbroker.raft.replica;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.raftbroker.raft.consensus.CatchUpStatus;

final class CatchUpTrackerTest {
  private static final long MIB = 1 << 20;

  private long nanos;
  private final CatchUpTracker tracker = new CatchUpTracker(() -> nanos);

  @Test
  void returningReplicaIsFarBehindUntilItHasNearlyCaughtUp() {
    report(300);
    assertThat(tracker.isFarBehind()).isTrue();

    report(5);
    assertThat(tracker.isFarBehind()).isTrue();

    report(4);
    assertThat(tracker.status()).isNull();
  }

  @Test
  void connectedReplicaIsFarBehindOnlyAfterLaggingForHalfAMinute() {
    report(16);
    assertThat(tracker.status()).isNull();

    for (int second = 0; second < 30; second++) {
      report(100);
      assertThat(tracker.isFarBehind()).isFalse();
    }
    report(100);

    assertThat(tracker.status()).isEqualTo(new CatchUpStatus(false, 0, 100 * MIB, 0, -1, true));
  }

  @Test
  void remainingTimeAllowsForNewEntries() {
    report(100);

    for (int second = 1; second <= 5; second++) {
      tracker.onEntries(10 * MIB);
      report(100 - 4 * second);
    }

    assertThat(tracker.status())
        .isEqualTo(new CatchUpStatus(false, 50 * MIB, 80 * MIB, 10 * MIB, 20, true));
  }

  @Test
  void filesOfAnEarlierAttemptDoNotInflateTheRate() {
    report(0);
    tracker.onReport(2 * MIB, OptionalLong.of(900 * MIB));

    nanos += TimeUnit.SECONDS.toNanos(1);
    tracker.onReport(MIB, OptionalLong.of(901 * MIB));

    assertThat(tracker.status()).isEqualTo(new CatchUpStatus(true, 901 * MIB, MIB, MIB, 1, true));
  }

  @Test
  void replicaThatHasLostItsLeaderServesWhatItHas() {
    report(300);

    nanos += TimeUnit.SECONDS.toNanos(10);

    assertThat(tracker.isFarBehind()).isFalse();
  }

  private void report(long missingMib) {
    nanos += TimeUnit.SECONDS.toNanos(1);
    tracker.onReport(missingMib * MIB, OptionalLong.empty());
  }
}
