package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.SubjectState;

/**
 * Regression test: the number of states was limited, not their size, and states with long names
 * filled the heap.
 */
class RecentSubjectsTest {
  @Test
  void longSubjectNamesDoNotIncreaseCacheMemory() {
    assertThat(remembered(10)).isGreaterThan(1_000);
    assertThat(remembered(250) * 350L).isBetween(1L, 1L << 20);
  }

  /**
   * Adds many subjects to a cache of one mebibyte, and returns the largest number that it held at
   * once.
   */
  private static long remembered(int nameBytes) {
    RecentSubjects recent = new RecentSubjects(() -> 1 << 20);
    long maximum = 0;
    for (int i = 0; i < 5_000; i++) {
      recent.putAll(Map.of(subject(i, nameBytes), SubjectState.first(i + 1, 1)));
      if (i % 500 == 0) {
        maximum =
            Math.max(
                maximum,
                IntStream.rangeClosed(0, i)
                    .filter(known -> recent.get(subject(known, nameBytes)) != null)
                    .count());
      }
    }
    return maximum;
  }

  private static Subject subject(int number, int nameBytes) {
    return new Subject("%05d".formatted(number) + "x".repeat(nameBytes - 5));
  }

  @Test
  void fullCacheEvictsOnlyTheExcessAndReturnsExactStates() {
    RecentSubjects recent = new RecentSubjects(() -> 100_000);
    Map<Subject, SubjectState> all = new HashMap<>();
    Random random = new Random(1);
    for (int i = 0; i < 1_000; i++) {
      SubjectState state =
          SubjectState.first(i + 1, 1)
              .withMessage(1L << random.nextInt(62), random.nextInt(), 256, i);
      all.put(subject(i, 10), state);
      recent.putAll(Map.of(subject(i, 10), state));
    }

    all.keySet().removeIf(subject -> recent.get(subject) == null);

    assertThat(all)
        .hasSizeBetween(600, 800)
        .allSatisfy((subject, state) -> assertThat(recent.get(subject)).isEqualTo(state));
  }

  @Test
  void packsStatesOnlyWithManySubjects() {
    RecentSubjects recent = new RecentSubjects(() -> 1 << 20);
    SubjectState state = SubjectState.first(1, 1);

    IntStream.range(0, 1_000).forEach(i -> recent.putAll(Map.of(subject(i, 10), state)));

    assertThat(recent.get(subject(0, 10))).isSameAs(state);
    assertThat(recent.get(subject(999, 10))).isEqualTo(state).isNotSameAs(state);
  }
}
