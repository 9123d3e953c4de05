package org.raftbroker.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.cluster.ClockReading;

class ClusterClockTest {
  private static final long START = 1_800_000_000_000L;
  private static final long YEARS = Duration.ofDays(3650).toMillis();

  private long ownMillis = START;
  private long nanos = 7;
  private final List<Long> others = new ArrayList<>(List.of(START, START));
  private final ClusterClock clock;

  ClusterClockTest(@TempDir Path directory) throws IOException {
    clock =
        new ClusterClock(
            () -> Instant.ofEpochMilli(ownMillis),
            () -> nanos,
            () -> List.of("n2", "n3"),
            peer -> response(others.get(peer.equals("n2") ? 0 : 1)),
            () -> START,
            directory.resolve("time"));
  }

  private static CompletableFuture<ClockReading> response(long millis) {
    return millis < 0
        ? CompletableFuture.failedFuture(new IllegalStateException("down"))
        : CompletableFuture.completedFuture(
            ClockReading.newBuilder().setMillis(millis).setClusterMillis(millis).build());
  }

  @Test
  void issuesTimestampsOnlyAfterComparingClocks() throws InterruptedException {
    assertThatThrownBy(clock::stampMillis).hasMessageContaining("not been compared");

    clock.compare();

    assertThat(clock.stampMillis()).isEqualTo(START);
  }

  @Test
  void isolatedNodeTrustsItsClockAfterATimeout() throws InterruptedException {
    others.replaceAll(millis -> -1L);
    clock.compare();
    assertThatThrownBy(clock::stampMillis).hasMessageContaining("not been compared");

    pass(Duration.ofSeconds(5));

    assertThat(clock.stampMillis()).isEqualTo(START + 5_000);
  }

  /** Regression test: the first node to boot imposed its wrong clock on the other nodes. */
  @Test
  void isolatedNodeDistrustsItsClockAfterLongDowntime() throws InterruptedException {
    ownMillis += YEARS;
    others.replaceAll(millis -> -1L);
    for (int second = 0; second < 60; second++) {
      clock.compare();
      pass(Duration.ofSeconds(1));
    }
    assertThatThrownBy(clock::stampMillis).hasMessageContaining("not been compared");

    others.replaceAll(millis -> START + 60_000);
    clock.compare();

    assertThat(clock.stampMillis()).isEqualTo(START + 60_000);
  }

  /** A clock that was ahead during a restore used to expire the restored messages. */
  @Test
  void clockFarAheadOfRestoredLogRequiresConfirmation(@TempDir Path directory)
      throws IOException, InterruptedException {
    long[] logMillis = {0};
    ownMillis += YEARS;
    ClusterClock alone =
        new ClusterClock(
            () -> Instant.ofEpochMilli(ownMillis),
            () -> nanos,
            List::of,
            peer -> response(-1),
            () -> logMillis[0],
            directory.resolve("time"));
    alone.compare();

    logMillis[0] = START;
    assertThatThrownBy(alone::stampMillis).hasMessageContaining("confirming");
    alone.compare();
    assertThatThrownBy(alone::stampMillis).hasMessageContaining("confirming");

    ownMillis -= YEARS;
    alone.compare();
    assertThat(alone.stampMillis()).isEqualTo(START);
  }

  @Test
  void ignoresAndReportsAClockJumpUntilItIsCorrected() throws InterruptedException {
    clock.compare();

    ownMillis += YEARS;
    assertThat(clock.millis()).as("before anyone was asked").isEqualTo(START);
    pass(Duration.ofSeconds(1));
    clock.compare();
    pass(Duration.ofSeconds(1));

    assertThat(clock.stampMillis()).isEqualTo(START + 2_000);
    assertThat(clock.skewMillis()).isEqualTo(YEARS);
    assertThat(clock.problem()).contains("315360000 s ahead of the clocks of other nodes");

    ownMillis -= YEARS;
    clock.compare();

    assertThat(clock.millis()).isEqualTo(START + 2_000);
    assertThat(clock.problem()).isNull();
  }

  @Test
  void comparesSyncedClocksInfrequentlyUntilLocalClockJumps() throws InterruptedException {
    clock.compare();
    pass(Duration.ofSeconds(9));
    assertThat(clock.isDue()).isFalse();

    pass(Duration.ofSeconds(1));
    assertThat(clock.isDue()).isTrue();

    clock.compare();
    ownMillis += YEARS;
    assertThat(clock.isDue()).isTrue();
  }

  @Test
  void comparesClocksOftenWhileAPeerIsUnreachableOrSkewed() throws InterruptedException {
    for (long other : List.of(-1L, START + YEARS)) {
      others.set(0, other);

      clock.compare();

      assertThat(clock.isDue()).isTrue();
    }
  }

  @Test
  void acceptsAJumpThatPeersConfirm() throws InterruptedException {
    clock.compare();
    ownMillis += YEARS; // the machine was suspended
    others.replaceAll(millis -> millis + YEARS);

    clock.compare();

    assertThat(clock.millis()).isEqualTo(START + YEARS);
    assertThat(clock.problem()).isNull();
  }

  private void pass(Duration time) {
    nanos += time.toNanos();
    ownMillis += time.toMillis();
    others.replaceAll(millis -> millis < 0 ? millis : millis + time.toMillis());
  }
}
