package org.raftbroker.systemtests.comparison;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class GrowthTest {
  @Test
  void rowsCoverFixedRangesOfStoredData() {
    assertThat(slowingUpTo(10_000).figures())
        .containsEntry(Row.SUSTAINED, 2000.0 / (7 + 8))
        .containsEntry(Row.SUSTAINED_WRITTEN, 2.0)
        .containsEntry(Row.SUSTAINED_AT_10_GB, (2000.0 / (19 + 20)) / (2000.0 / (2 + 3)));
  }

  @Test
  void omitsRowsWhoseRangeIsIncomplete() {
    assertThat(slowingUpTo(3500).figures()).isEmpty();
    assertThat(slowingUpTo(9500).figures()).doesNotContainKey(Row.SUSTAINED_AT_10_GB);
  }

  /** Returns a run whose step n takes n seconds, and in which servers write each body twice. */
  private static Growth slowingUpTo(int megabytes) {
    Cost cost = new Cost(1, 0, 2.0 * Servers.COUNT * 1000 * 1024, 0);
    NavigableMap<Integer, Sample> steps = new TreeMap<>();
    for (int n = 1; n * 500 <= megabytes; n++) {
      steps.put(n * 500, Sample.of(1000, TimeUnit.SECONDS.toNanos(n)).withCost(cost));
    }
    return new Growth(steps);
  }
}
