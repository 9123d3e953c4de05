package org.raftbroker.bench;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class PacerTest {
  private static final long START = 1_000;

  @Test
  void closedLoopNeverWaits() {
    Pacer pace = Pacer.of(0, START);

    assertThat(pace.untilNext(START + 5)).isZero();
    assertThat(pace.take(START + 5)).isEqualTo(START + 5);
    assertThat(pace.untilNext(START + 5)).isZero();
  }

  /** Regression test: all clients sent at the same instants, and so measured bursts. */
  @Test
  void interleavedPacersTakeTurns() {
    assertThat(Pacer.interleaved(2, 1e6, START))
        .map(pace -> List.of(pace.take(START), pace.take(START)))
        .containsExactly(List.of(START, START + 2_000), List.of(START + 1_000, START + 3_000));
  }

  @Test
  void openLoopSendsAtFixedIntervals() {
    Pacer pace = Pacer.of(1_000, START);

    assertThat(pace.take(START)).isEqualTo(START);
    assertThat(pace.untilNext(START)).isEqualTo(1_000_000);
    assertThat(pace.untilNext(START + 400_000)).isEqualTo(600_000);
  }

  @Test
  void openLoopMeasuresFromTheScheduledSendTime() {
    Pacer pace = Pacer.of(1_000, START);
    long late = START + 3_500_000;

    assertThat(pace.untilNext(late)).isNegative();
    assertThat(pace.take(late)).isEqualTo(START);
    assertThat(pace.take(late)).isEqualTo(START + 1_000_000);
    assertThat(pace.take(late)).isEqualTo(START + 2_000_000);
    assertThat(pace.take(late)).isEqualTo(START + 3_000_000);
    assertThat(pace.untilNext(late)).isEqualTo(500_000);
  }
}
