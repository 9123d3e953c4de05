package org.raftbroker.config;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class EditDistanceTest {
  @ParameterizedTest
  @CsvSource({
    "'', '', 0",
    "'', abc, 3",
    "abc, '', 3",
    "timeout, timeout, 0",
    "timeout, timeot, 1",
    "timeout, timeoutt, 1",
    "timeout, timeour, 1",
    "timeout, timeuot, 1",
    "kitten, sitting, 3",
  })
  void distanceCountsEdits(String from, String to, int edits) {
    assertThat(EditDistance.between(from, to)).isEqualTo(edits);
    assertThat(EditDistance.between(to, from)).isEqualTo(edits);
  }
}
