package org.raftbroker.storage.cassandra;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.config.Address;
import org.raftbroker.config.MapSection;
import org.raftbroker.storage.Password;

final class CassandraConfigTest {
  @Test
  void usesDefaultsWhenSectionIsAbsent() {
    assertThat(read(Map.of())).isEqualTo(CassandraConfig.DEFAULT);
  }

  @Test
  void parsesAllConfigKeys() {
    Map<String, String> values =
        new HashMap<>(
            Map.of(
                "contactPoints", "a:1, [::1]:2 ,10.0.0.1",
                "localDatacenter", "dc",
                "keyspace", "k_1",
                "replicationFactor", "2",
                "consistency", "QUORUM",
                "username", "u",
                "password", "p"));

    assertThat(read(values))
        .isEqualTo(
            new CassandraConfig(
                List.of(new Address("a", 1), new Address("::1", 2), new Address("10.0.0.1", 9042)),
                "dc",
                "k_1",
                2,
                Consistency.QUORUM,
                new Credentials("u", Password.of("p")),
                null,
                Duration.ofSeconds(5)));
  }

  @ParameterizedTest
  @CsvSource({
    "contactPoints, '', is not host:port",
    "contactPoints, 'a:1,', is not host:port",
    "contactPoints, 'a:0', out of range (1 to 65535)",
    "contactPoints, 'a:x', has no port number",
    "contactPoints, 'a:', has no port number",
    "contactPoints, '::1', write an IPv6 address as [address]:port",
    "contactPoints, 'a b:1', is not host:port",
    "localDatacenter, ' ', must be a datacenter",
    "keyspace, Upper, must be a lower-case letter",
    "keyspace, k;drop, must be a lower-case letter",
    "keyspace, '', must be a lower-case letter",
    "replicationFactor, -1, not from 0 to 9",
    "replicationFactor, 10, not from 0 to 9",
    "consistency, MOST, 'ONE, TWO, THREE, QUORUM, ALL, LOCAL_QUORUM, LOCAL_ONE'",
    "password, p, username: is required",
    "passwordFile, p, username: is required",
    "certFile, c, requires certFile",
  })
  void reportsInvalidValue(String key, String value, String problem) {
    MapSection section = new MapSection(Map.of(key, value));

    CassandraConfig read = CassandraConfig.read(section);

    assertThat(section.problems()).singleElement().asString().contains(problem);
    assertThat(read).isEqualTo(CassandraConfig.DEFAULT);
  }

  @Test
  void redactsPassword() {
    assertThat(read(Map.of("username", "u", "password", "s3cret")).toString())
        .contains("username=u", "password=(not shown)")
        .doesNotContain("s3cret");
  }

  private static CassandraConfig read(Map<String, String> values) {
    MapSection section = new MapSection(values);
    CassandraConfig config = CassandraConfig.read(section);
    assertThat(section.problems()).isEmpty();
    return config;
  }
}
