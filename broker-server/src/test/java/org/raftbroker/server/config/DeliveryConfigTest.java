package org.raftbroker.server.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.engine.subscription.DeliveryConfig;

final class DeliveryConfigTest {
  @TempDir private Path directory;

  @Test
  void tailCacheDefaultsToOneFourteenthOfTheHeap() throws IOException {
    assertThat(read("").tailBytes())
        .isCloseTo(Runtime.getRuntime().maxMemory() / 14, within(1L << 20));
  }

  @Test
  void subjectMayUseHalfOfTheTailCache() throws IOException {
    DeliveryConfig config = read("delivery: {tailBytes: 64MiB}\n");

    assertThat(config.tailBytes()).isEqualTo(64L << 20);
    assertThat(config.subjectTailBytes()).isEqualTo(32L << 20);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          tailBytes        | 255KiB  | 256KiB to 16GiB
          tailBytes        | 17GiB   | 256KiB to 16GiB
          """)
  void outOfRangeErrorsNameTheKey(String key, String value, String bounds) {
    assertThatThrownBy(() -> read("delivery:\n  " + key + ": " + value + "\n"))
        .isInstanceOf(ConfigException.class)
        .hasMessageContaining("delivery." + key + " is \"" + value + "\"")
        .hasMessageContaining(bounds);
  }

  private DeliveryConfig read(String section) throws IOException {
    Path file = MinimalConfig.with(directory, section);
    return NodeConfig.load(file, Map.of()).delivery();
  }
}
