package org.raftbroker.storage.postgres;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.config.MapSection;
import org.raftbroker.storage.Password;

final class PostgresConfigTest {
  @Test
  void usesDefaultsWhenSectionIsAbsent() {
    MapSection section = new MapSection(Map.of());

    assertThat(PostgresConfig.read(section)).isEqualTo(PostgresConfig.DEFAULT);
    assertThat(section.problems()).isEmpty();
  }

  @Test
  void parsesAllConfigKeys() {
    MapSection section =
        new MapSection(
            Map.of(
                "url", "jdbc:postgresql://db.example.org/broker?sslmode=verify-full",
                "username", "u",
                "password", "p",
                "schema", "other_1"));

    assertThat(PostgresConfig.read(section))
        .isEqualTo(
            new PostgresConfig(
                "jdbc:postgresql://db.example.org/broker?sslmode=verify-full",
                "u",
                Password.of("p"),
                "other_1",
                Duration.ofSeconds(5),
                Duration.ofSeconds(10)));
    assertThat(section.problems()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          url            | jdbc:mysql://h/d                     | must be a URL such as jdbc:postgresql://
          url            | postgresql://h/d                     | must be a URL such as jdbc:postgresql://
          url            | jdbc:postgresql://h:port/d           | must be a URL such as jdbc:postgresql://
          url            | jdbc:postgresql://h/d?Password=x     | must not contain the password
          username       | ''                                   | must not be empty
          schema         | ''                                   | must be 1 to 63 characters from a-z
          schema         | Broker                               | must be 1 to 63 characters from a-z
          schema         | a;b                                  | must be 1 to 63 characters from a-z
          schema         | 1a                                   | must be 1 to 63 characters from a-z
          schema         | pg_catalog                           | must be 1 to 63 characters from a-z
          """)
  void invalidValueErrorNamesTheKey(String key, String value, String message) {
    MapSection section = new MapSection(Map.of(key, value));

    PostgresConfig.read(section);

    assertThat(section.problems()).singleElement().asString().startsWith(key).contains(message);
  }

  @Test
  void redactsPassword() {
    PostgresConfig config =
        PostgresConfig.read(new MapSection(Map.of("password", "hunter2", "username", "somebody")));

    assertThat(config.toString()).contains("somebody").doesNotContain("hunter2");
  }
}
