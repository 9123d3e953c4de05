package org.raftbroker.server.console;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.server.config.ConfigException;
import org.raftbroker.server.config.MinimalConfig;
import org.raftbroker.server.config.NodeConfig;

final class ConsoleConfigTest {

  @TempDir private Path directory;

  @Test
  void omittedKeysUseDefaults() throws IOException {
    assertThat(read("", Map.of())).isEqualTo(ConsoleConfig.DEFAULT);
  }

  @Test
  void parsesAllSettings() throws IOException {
    ConsoleConfig config =
        read(
            "http: {console: {enabled: false, oidc: {clientId: c, authorizationUrl: 'https://a', tokenUrl: 'https://t', scope: s}}}\n",
            Map.of());

    assertThat(config)
        .isEqualTo(
            new ConsoleConfig(
                false, new ConsoleConfig.Oidc("c", "https://a", "https://t", "s"), 4, 8));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          oidc: {clientId: c}    | http.console.oidc.tokenUrl
          enabled: on            | http.console.enabled
          """)
  void rejectsInvalidValues(String setting, String key) {
    assertThatThrownBy(() -> read("http: {console: {" + setting + "}}\n", Map.of()))
        .isInstanceOf(ConfigException.class)
        .hasMessageContaining(key);
  }

  private ConsoleConfig read(String sections, Map<String, String> environment) throws IOException {
    return NodeConfig.load(file(sections), environment).console();
  }

  private Path file(String sections) throws IOException {
    return MinimalConfig.with(directory, sections);
  }
}
