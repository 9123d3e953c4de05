package org.raftbroker.raft.retention;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

final class OldestTimesTest {
  @Test
  void neverReturnsALaterTimeOrAnotherSubjectsTime() {
    OldestTimes times = new OldestTimes(8 * 1_024);

    times.put(5, 7_999);
    assertThat(times.get(5)).isEqualTo(7_000);
    assertThat(times.get(5 + 1_024)).isZero();

    times.put(5 + 1_024, 9_000);
    assertThat(times.get(5)).isZero();
    assertThat(times.get(5 + 1_024)).isEqualTo(9_000);
  }
}
