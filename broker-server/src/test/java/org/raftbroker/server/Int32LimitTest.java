package org.raftbroker.server;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.message.Subject;

final class Int32LimitTest {
  @ParameterizedTest
  @CsvSource({"1610612735, 0", "1610612736, 1", "2147483647, 1", "2147483648, 0"})
  void warnsOnlyInTheLastQuarterOfTheInt32Range(long lastId, int warnings) {
    Int32Limit limit = new Int32Limit();

    limit.check(new Subject("orders"), lastId, 0);

    assertThat(limit.approaches()).isEqualTo(warnings);
  }
}
