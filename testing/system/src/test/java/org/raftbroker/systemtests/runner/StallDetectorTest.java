package org.raftbroker.systemtests.runner;

import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class StallDetectorTest {
  private final StallDetector detector = new StallDetector();

  @Test
  void detectsClusterReportingHealthyDuringStall() {
    detector.progressed(7, ofSeconds(0));
    detector.progressed(7, ofSeconds(9));

    assertThat(detector.contradicts(true, ofSeconds(10))).isFalse();
    assertThat(detector.contradicts(true, ofSeconds(39))).isFalse();
    assertThat(detector.contradicts(true, ofSeconds(40))).isTrue();
  }

  @Test
  void gracePeriodStartsAtFirstHealthyReport() {
    detector.progressed(7, ofSeconds(0));
    detector.contradicts(true, ofSeconds(10));

    assertThat(detector.contradicts(false, ofSeconds(100))).isFalse();
    assertThat(detector.contradicts(true, ofSeconds(101))).isFalse();
    assertThat(detector.contradicts(true, ofSeconds(131))).isTrue();
  }

  @Test
  void progressResetsStallTimer() {
    detector.progressed(7, ofSeconds(0));
    detector.contradicts(true, ofSeconds(10));

    detector.progressed(8, ofSeconds(30));

    assertThat(detector.isStuck(ofSeconds(39))).isFalse();
    assertThat(detector.contradicts(true, ofSeconds(45))).isFalse();
  }
}
