package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.raftbroker.storage.rocksdb.ErasureSchedule.State;
import org.raftbroker.storage.rocksdb.ErasureSchedule.Step;
import org.raftbroker.storage.rocksdb.ErasureSchedule.Target;

final class ErasureScheduleTest {
  private static final long HOUR = Duration.ofHours(1).toMillis();
  private static final long DAY = 24 * HOUR;
  private static final long GIB = 1L << 30;

  /** The age at which a file's garbage must be gone, with a deadline of a day. */
  private static final long FILE_AGE = DAY - DAY / 16 - 10_000;

  private final ErasureSchedule schedule = schedule(State.NEW);

  @Test
  void plansEachFileForItsOwnOldestGarbage() {
    schedule.onRemoval(1, 0);
    schedule.onRemoval(2, 5 * HOUR);

    var plan = schedule.plan(List.of(target(2, 0), target(1, 0)), 0, 1);

    assertThat(plan).map(Step::startMillis).containsExactly(FILE_AGE, FILE_AGE + 5 * HOUR);
  }

  @Test
  void spreadsALargeStoreOverAQuarterOfTheDeadline() {
    schedule.onRemoval(1, 0);
    Target half = target(1, 675 * GIB);

    var plan = schedule.plan(List.of(half, half), 2 * half.bytes(), 1);

    assertThat(plan)
        .map(step -> Math.round((double) (FILE_AGE - step.startMillis()) / 1000) * 1000)
        .containsExactly(6 * HOUR, 3 * HOUR);
  }

  @Test
  void erasesASmallStoreAtItsShareOfTheMinimumRate() {
    schedule.onRemoval(1, 0);

    var plan = schedule.plan(List.of(target(1, ErasureSchedule.MIN_BYTES_PER_SECOND)), 1, 4);

    assertThat(FILE_AGE - plan.element().startMillis()).isBetween(3_999L, 4_000L);
  }

  @Test
  void erasedIndexLagsThePresentByMostOfTheDeadline() {
    for (int hour = 0; hour <= 48; hour++) {
      schedule.onRemoval(hour, hour * HOUR);
      schedule.advance(hour * HOUR, DAY);

      assertThat(schedule.state().erasedIndex()).isEqualTo(Math.max(-1, hour - 23));
    }
  }

  @Test
  void agedIndexFollowsTheShortestDeadline() {
    schedule.onRemoval(1, 0);

    schedule.advance(DAY / 2, 30 * DAY);

    assertThat(schedule.agedIndex()).isOne();
    assertThat(schedule.state().erasedIndex()).isEqualTo(-1);
  }

  @Test
  void deadlineShrinksNoFasterThanTimePassesEvenAcrossARestart() {
    schedule.advance(0, 30 * DAY);
    ErasureSchedule restarted = schedule(schedule.state());

    restarted.advance(2 * DAY, DAY);

    assertThat(restarted.deadlineMillis()).isEqualTo(28 * DAY);
  }

  @Test
  void configuredDeadlineAppliesAtOnce() {
    schedule.advance(0, 30 * DAY);
    var configured =
        new ErasureSchedule(new DeletionDeadline(Duration.ofHours(1)), schedule.state(), List.of());

    configured.advance(0, HOUR);

    assertThat(configured.deadlineMillis()).isEqualTo(HOUR);
  }

  @Test
  void limitsItsPeriodsWhileErasureIsStuck() {
    LongStream.range(0, 1000).forEach(day -> schedule.onRemoval(day, day * DAY));

    assertThat(schedule.forgetBefore(1000)).hasSize(ErasureSchedule.MAX_PERIODS);
  }

  private static ErasureSchedule schedule(State state) {
    return new ErasureSchedule(new DeletionDeadline(null), state, List.of());
  }

  private static Target target(long oldestIndex, long bytes) {
    return new Target(oldestIndex, bytes, flushedIndex -> bytes);
  }
}
