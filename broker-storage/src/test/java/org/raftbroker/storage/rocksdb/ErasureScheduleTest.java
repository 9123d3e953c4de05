package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

final class ErasureScheduleTest {
  private static final Duration DEADLINE = Duration.ofSeconds(40);
  private static final long GIB = 1L << 30;

  private final ErasureSchedule schedule = new ErasureSchedule(DEADLINE, ErasureSchedule.State.NEW);

  @Test
  void laterRemovalsDoNotPostponeAnErasure() {
    assertThat(schedule.isDue(1_000_000)).isFalse();

    schedule.onRemoval(1, 1_000);
    schedule.onRemoval(2, 20_000);

    assertThat(schedule.isDue(20_999)).isFalse();
    assertThat(schedule.isDue(21_000)).isTrue();
  }

  @Test
  void spreadsALargeStoreOverAQuarterOfTheDeadline() {
    schedule.start(0, 1, 10 * GIB, 1);

    schedule.onStep(5 * GIB);

    assertThat(schedule.permitsStep(4_999)).isFalse();
    assertThat(schedule.permitsStep(5_001)).isTrue();
  }

  @Test
  void erasesASmallStoreAtItsShareOfTheMinimumRate() {
    schedule.start(0, 1, 1, 4);

    schedule.onStep(ErasureSchedule.MIN_BYTES_PER_SECOND);

    assertThat(schedule.permitsStep(3_999)).isFalse();
    assertThat(schedule.permitsStep(4_001)).isTrue();
  }

  @Test
  void restartRepeatsOnlyAnUnfinishedErasure() {
    schedule.onRemoval(1, 1_000);
    schedule.start(21_000, 1, GIB, 1);
    assertThat(new ErasureSchedule(DEADLINE, schedule.state()).isDue(21_000)).isTrue();

    schedule.finish();

    assertThat(new ErasureSchedule(DEADLINE, schedule.state()).isDue(1_000_000)).isFalse();
    assertThat(schedule.state().erasedIndex()).isOne();
  }

  @Test
  void removalThatIsBeingWrittenAtTheStartNeedsAnotherErasure() {
    schedule.onRemoval(1, 1_000);
    schedule.onRemoval(2, 21_000);

    schedule.start(21_000, 1, GIB, 1);
    schedule.finish();

    assertThat(schedule.isDue(41_000)).isTrue();
  }
}
