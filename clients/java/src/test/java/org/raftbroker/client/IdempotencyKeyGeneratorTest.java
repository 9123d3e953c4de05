package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class IdempotencyKeyGeneratorTest {
  /** Nodes store keys compactly only if the keys differ in just the last character. */
  @Test
  void consecutiveKeysDifferInTheLastCharacterAcrossSubjects() {
    List<String> keys = Stream.generate(new IdempotencyKeyGenerator()::next).limit(35).toList();

    assertThat(keys).doesNotHaveDuplicates().allMatch(key -> key.startsWith("#"));
    assertThat(keys)
        .extracting(key -> key.substring(0, key.length() - 1))
        .containsOnly(keys.get(0).substring(0, keys.get(0).length() - 1));
  }
}
