package org.raftbroker.cluster.clock;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class ClockVoteTest {
  private static final long YEARS = 10L * 365 * 24 * 3600 * 1000;

  @Test
  void trustsAClockThatAgreesWithTheMajority() {
    assertThat(correction(List.of(3L, -20L))).isZero();
    assertThat(correction(List.of(5L, YEARS))).isZero();
    assertThat(correction(List.of(5L, -YEARS))).isZero();
  }

  @Test
  void correctsClockThatDisagreesWithTheMajority() {
    assertThat(correction(List.of(YEARS, YEARS + 2))).isEqualTo(YEARS);
    assertThat(correction(List.of(-YEARS, -YEARS + 2))).isEqualTo(-YEARS);
  }

  @Test
  void prefersTheEarlierOfTwoClocks() {
    assertThat(correction(List.of(YEARS))).isZero();
    assertThat(correction(List.of(-YEARS))).isEqualTo(-YEARS);
  }

  @Test
  void ignoresAResetClockThatIsBehindTheLog() {
    long yesterday = -24L * 3600 * 1000;

    assertThat(ClockVote.correction(List.of(-YEARS), yesterday)).isZero();
    assertThat(ClockVote.correction(List.of(YEARS), YEARS + yesterday)).isEqualTo(YEARS);
  }

  @Test
  void trustsTheLocalClockWithoutPeers() {
    assertThat(correction(List.of())).isZero();
  }

  /** Returns the correction for a node with an empty log. */
  private static long correction(List<Long> others) {
    return ClockVote.correction(others, -5 * YEARS);
  }
}
