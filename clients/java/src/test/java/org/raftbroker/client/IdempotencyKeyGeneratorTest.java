package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class IdempotencyKeyGeneratorTest {
  private Instant now = Instant.EPOCH;
  private final IdempotencyKeyGenerator generator = new IdempotencyKeyGenerator(() -> now);

  /** Nodes store keys compactly only if the keys differ in just the last character. */
  @Test
  void consecutiveKeysDifferInTheLastCharacterAcrossSubjects() {
    List<String> keys = Stream.generate(() -> nextAfter(999)).limit(35).toList();

    assertThat(keys).doesNotHaveDuplicates().allMatch(key -> key.startsWith("#"));
    assertThat(keys)
        .extracting(key -> key.substring(0, key.length() - 1))
        .containsOnly(keys.get(0).substring(0, keys.get(0).length() - 1));
  }

  /** Regression test: all processes restored from one snapshot generated the same keys. */
  @ParameterizedTest
  @ValueSource(longs = {1_000, -1_000})
  void startsANewSequenceAfterTheClockJumps(long millis) {
    String before = generator.next();

    String after = nextAfter(millis);

    assertThat(after).doesNotStartWith(before.substring(0, before.lastIndexOf('-')));
  }

  private String nextAfter(long millis) {
    now = now.plusMillis(millis);
    return generator.next();
  }
}
