package org.raftbroker.cluster.replica;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class FollowerPositionsTest {
  private static final long NOTHING = Long.MAX_VALUE;
  private static final long TERM = 7;
  private static final long FIRST = 100;
  private static final long FIRST_CHEAP = 500;

  private long nanos;
  private final FollowerPositions positions = new FollowerPositions(() -> nanos);

  @Test
  void keepsTheLastEntryOfTheSlowestReplica() {
    positions.record("n2", TERM, 900, false);
    positions.record("n3", TERM, 600, false);
    positions.record("n4", TERM, 700, false);

    assertThat(firstNeeded("n2", "n3", "n4")).isEqualTo(600);
  }

  @Test
  void keepsTheWholeLogForAnEmptyReplica() {
    positions.record("n2", TERM, -1, false);

    assertThat(positions.firstNeeded(List.of("n2"), TERM, 0, FIRST_CHEAP)).isZero();
  }

  @Test
  void keepsAnExpensiveLogUntilTheReplicaIsAbsent() {
    positions.record("n2", TERM, 200, false);

    nanos += Duration.ofSeconds(10).toNanos() - 1;
    assertThat(firstNeeded("n2")).isEqualTo(200);

    nanos++;
    assertThat(firstNeeded("n2")).isEqualTo(NOTHING);
  }

  @ParameterizedTest
  @CsvSource({"true, 0", "false, 3600"})
  void keepsOnlyACheapLogForAPausedOrAbsentReplica(boolean isPaused, long silentSeconds) {
    positions.record("n2", TERM, FIRST_CHEAP - 1, isPaused);
    positions.record("n3", TERM, FIRST_CHEAP - 2, isPaused);

    nanos += Duration.ofSeconds(silentSeconds).toNanos();

    assertThat(firstNeeded("n2", "n3")).isEqualTo(FIRST_CHEAP - 1);
  }

  @ParameterizedTest
  @CsvSource({"false", "true"})
  void keepsNothingForAReplicaWhoseNextEntryIsGone(boolean isPaused) {
    positions.record("n2", TERM, FIRST - 1, isPaused);
    positions.record("n3", TERM, FIRST - 2, isPaused);

    assertThat(positions.firstNeeded(List.of("n2", "n3"), TERM, FIRST, 0)).isEqualTo(FIRST - 1);
  }

  @Test
  void newLeaderKeepsTheCheapLogForAReplicaThatHasNotResponded() {
    positions.lead(TERM, 900);

    assertThat(firstNeeded("n2")).isEqualTo(FIRST_CHEAP);
  }

  @Test
  void ignoresAPositionFromAnEarlierTerm() {
    positions.record("n2", TERM - 1, 800, false);

    positions.lead(TERM, 900);

    assertThat(firstNeeded("n2")).isEqualTo(FIRST_CHEAP);
  }

  @Test
  void givesUpASilentReplicaOnceTheLogSinceTheElectionIsExpensiveOrGone() {
    positions.lead(TERM - 1, 50);
    positions.lead(TERM, 900);
    positions.lead(TERM, 2_000);

    assertThat(positions.firstNeeded(List.of("n2"), TERM, FIRST, 901)).isEqualTo(901);
    assertThat(positions.firstNeeded(List.of("n2"), TERM, FIRST, 902)).isEqualTo(NOTHING);
    assertThat(positions.firstNeeded(List.of("n2"), TERM, 902, FIRST_CHEAP)).isEqualTo(NOTHING);
  }

  @Test
  void forgetsARemovedMember() {
    positions.lead(TERM, 900);
    positions.record("n2", TERM, 200, false);

    assertThat(firstNeeded()).isEqualTo(NOTHING);
    assertThat(firstNeeded("n2")).isEqualTo(FIRST_CHEAP);
  }

  private long firstNeeded(String... members) {
    return positions.firstNeeded(List.of(members), TERM, FIRST, FIRST_CHEAP);
  }
}
