package org.raftbroker.systemtests.scale;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.EnumSet;
import java.util.Set;
import org.junit.jupiter.api.Test;

class DiskEstimateTest {
  private static final long GIB = 1 << 30;

  private final DiskEstimate all =
      new DiskEstimate(EnumSet.allOf(ScaleStep.class), 5 << 20, Duration.ofMinutes(1));

  @Test
  void reducesTheSizeOnlyAsFarAsTheDiskRequires() {
    long reduced = all.largestSize(12 * GIB, 40 * GIB);

    assertThat(all.neededBytes(reduced)).isBetween(39 * GIB, 40 * GIB);
    assertThat(all.largestSize(12 * GIB, 200 * GIB)).isEqualTo(12 * GIB);
    assertThat(all.largestSize(12 * GIB, GIB)).isZero();
  }

  /** On two Zen 3 cores, such a run had used 70 GiB when the first of three replicas had moved. */
  @Test
  void allowsForCopiesThatDoNotReachTheRateLimit() {
    long twoMoreReplicas = 2 * 9 * GIB;

    assertThat(all.neededBytes(7 * GIB)).isGreaterThan(70 * GIB + twoMoreReplicas);
  }

  @Test
  void countsTheLoadAndOnlyTheSelectedSteps() {
    var absence = new DiskEstimate(Set.of(ScaleStep.ABSENCE), GIB, Duration.ofSeconds(2));

    assertThat(absence.neededBytes(10 * GIB)).isEqualTo((4 + 4 * (10 + 2)) * GIB);
  }
}
