package org.raftbroker.server.grpc.call;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.server.config.ConfigException;
import org.raftbroker.server.config.MinimalConfig;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.server.grpc.TestLimits;

final class LimitsConfigTest {
  @TempDir private Path directory;

  @Test
  void omittedKeysUseDefaults() throws IOException {
    assertThat(read("")).isEqualTo(LimitsConfig.DEFAULT);
  }

  @Test
  void parsesAllSettings() throws IOException {
    LimitsConfig limits =
        read(
            """
            limits:
              maxBodyBytes: 1MiB
              maxBatchMessages: 5
              idempotencyWindow: 2h
              maxStreamsPerConnection: 7
              maxConnectionAge: 3h
            """);

    assertThat(limits)
        .isEqualTo(
            TestLimits.with(
                Map.of(
                    "maxBodyBytes",
                    1 << 20,
                    "maxBatchMessages",
                    5,
                    "idempotencyWindow",
                    Duration.ofHours(2),
                    "maxStreamsPerConnection",
                    7,
                    "maxConnectionAge",
                    Duration.ofHours(3))));
  }

  @ParameterizedTest
  @CsvSource({
    "maxBodyBytes, 1023",
    "maxBodyBytes, 8388609",
    "maxBatchMessages, 0",
    "maxBatchMessages, 100001",
    "maxStreamsPerConnection, 0",
    "idempotencyWindow, 200h",
  })
  void outOfRangeErrorNamesTheKey(String key, String value) {
    assertThatThrownBy(() -> read("limits: {" + key + ": " + value + "}\n"))
        .isInstanceOf(ConfigException.class)
        .hasMessageContaining("limits." + key + " is \"" + value + "\"");
  }

  @Test
  void transportLimitExceedsTheRequestLimit() {
    LimitsConfig largest = TestLimits.with(Map.of("maxBodyBytes", 8 << 20));
    for (LimitsConfig limits : new LimitsConfig[] {LimitsConfig.DEFAULT, largest}) {
      assertThat(limits.maxRequestBytes()).isGreaterThan(limits.maxBodyBytes());
      assertThat(limits.maxTransportBytes()).isGreaterThanOrEqualTo(limits.maxRequestBytes());
    }
  }

  private LimitsConfig read(String section) throws IOException {
    Path file = MinimalConfig.with(directory, section);
    return NodeConfig.load(file, Map.of()).limits();
  }
}
