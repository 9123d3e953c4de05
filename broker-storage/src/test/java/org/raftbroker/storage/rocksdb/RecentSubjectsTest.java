package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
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
    assertThat(remembered(250) * 600L).isBetween(1L, 1L << 20);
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
}
