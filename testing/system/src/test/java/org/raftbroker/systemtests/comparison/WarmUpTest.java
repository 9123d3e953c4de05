package org.raftbroker.systemtests.comparison;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Arrays;
import org.junit.jupiter.api.Test;

class WarmUpTest {
  private final WarmUp warmUp = new WarmUp(Duration.ofSeconds(3), Duration.ofSeconds(18));

  @Test
  void continuesAfterABriefLullInCompilation() throws Exception {
    assertThat(warmUp.run(compilingPercent(50, 2, 9, 4, 3))).startsWith("warm after 15 s");
  }

  @Test
  void reportsThatTheLimitWasReached() throws Exception {
    assertThat(warmUp.run(compilingPercent(50, 40, 30, 20, 10, 6)))
        .isEqualTo("NOT WARM after 18 s; the compilers use 6.0% of the CPU time");
  }

  private static Trial compilingPercent(int... percentages) {
    var remaining = Arrays.stream(percentages).iterator();
    return duration ->
        Sample.of(1, duration.toNanos()).withCost(new Cost(100, remaining.nextInt(), 0, 0));
  }
}
