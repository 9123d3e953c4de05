package org.raftbroker.systemtests.scale;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.systemtests.scale.ScaleStep.ABSENCE;
import static org.raftbroker.systemtests.scale.ScaleStep.RESTART;
import static org.raftbroker.systemtests.scale.ScaleStep.SPLIT;

import java.time.Duration;
import java.util.List;
import java.util.function.LongUnaryOperator;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class ScaleCheckTest {
  private static final long MIB = 1 << 20;

  @Test
  void absentNodeMayWriteThreeTimesWhatItMissed() {
    Measurement atLimit = writing(ABSENCE, 900, 300);
    Measurement above = writing(ABSENCE, 901, 300);

    assertThat(compare(atLimit, atLimit)).isEmpty();
    assertThat(compare(atLimit, above)).singleElement().asString().contains("wrote 901 MiB");
    assertThat(compare(above, atLimit)).singleElement().asString().contains("wrote 901 MiB");
  }

  @Test
  void absentNodeMustReturnWithinAMinute() {
    assertThat(compare(lasting(ABSENCE, 5), lasting(ABSENCE, 60))).isEmpty();
    assertThat(compare(lasting(SPLIT, 5), lasting(SPLIT, 600))).isEmpty();
    assertThat(compare(lasting(ABSENCE, 5), lasting(ABSENCE, 61)))
        .singleElement()
        .asString()
        .contains("in service after 61 s");
  }

  @ParameterizedTest
  @EnumSource(names = {"RESTART", "INCREMENTAL_BACKUP"})
  void rejectsWritesThatGrowWithTheStoreInsteadOfTheChange(ScaleStep step) {
    Measurement small = writing(step, 50, 10);

    assertThat(compare(small, writing(step, 1500, 500))).isEmpty();
    assertThat(compare(small, writing(step, 178, 10))).isEmpty();
    assertThat(compare(small, writing(step, 179, 10)))
        .containsExactly(step + ": the amount written grows with the store, from 50 to 179 MiB");
  }

  @ParameterizedTest
  @EnumSource(names = {"REPLACE_DISK", "BACKUP", "RESTORE", "SPLIT"})
  void copiesMayGrowWithTheStore(ScaleStep step) {
    assertThat(compare(writing(step, 1200, 0), writing(step, 12_000, 0))).isEmpty();
  }

  @Test
  void rejectsMemoryThatGrowsWithTheStore() {
    Measurement small = using(SPLIT, 50, 400);

    assertThat(compare(small, using(SPLIT, 98, 528))).isEmpty();
    assertThat(compare(small, using(SPLIT, 99, 529)))
        .containsExactly(
            "split: the live heap grows with the store, from 50 to 99 MiB",
            "split: anonymous memory grows with the store, from 400 to 529 MiB");
  }

  @Test
  void memoryBaselineIsThePeakOfAllSteps() {
    var small = List.of(using(RESTART, 20, 200), using(SPLIT, 90, 500));
    var large = List.of(using(RESTART, 90, 500), using(SPLIT, 90, 500));

    assertThat(ScaleCheck.compare(small, large)).isEmpty();
  }

  @Test
  void rejectsMemoryAboveTheContainerLimit() {
    assertThat(compare(using(SPLIT, 50, 768), using(SPLIT, 50, 769)))
        .singleElement()
        .asString()
        .contains("769 MiB of anonymous memory");
  }

  @Test
  void detectsAHeapThatGrowsDuringATransfer() {
    assertThat(ScaleCheck.heapGrowth(samples(12, i -> 35 + 2 * i)))
        .contains("the live heap grows during the transfer, from 39 to 53 MiB");
  }

  @Test
  void heapMayRiseAndFallWithSnapshots() {
    assertThat(ScaleCheck.heapGrowth(samples(120, i -> 35 + 5 * (i % 5)))).isEmpty();
  }

  @Test
  void tooFewSamplesDoNotPass() {
    assertThat(ScaleCheck.heapGrowth(samples(3, i -> 35))).isPresent();
  }

  private static List<Long> samples(int count, LongUnaryOperator mib) {
    return LongStream.range(0, count).map(i -> mib.applyAsLong(i) * MIB).boxed().toList();
  }

  private static List<String> compare(Measurement small, Measurement large) {
    return ScaleCheck.compare(List.of(small), List.of(large));
  }

  private static Measurement writing(ScaleStep step, long writtenMib, long missedMib) {
    return new Measurement(
        step, MIB, Duration.ZERO, writtenMib * MIB, missedMib * MIB, Memory.NONE);
  }

  private static Measurement lasting(ScaleStep step, int seconds) {
    return new Measurement(step, MIB, Duration.ofSeconds(seconds), 0, 0, Memory.NONE);
  }

  private static Measurement using(ScaleStep step, long heapMib, long anonymousMib) {
    return new Measurement(
        step, MIB, Duration.ZERO, 0, 0, new Memory(heapMib * MIB, anonymousMib * MIB));
  }
}
