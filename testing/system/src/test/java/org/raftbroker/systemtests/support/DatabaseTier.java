package org.raftbroker.systemtests.support;

import static org.assertj.core.api.Assertions.assertThat;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.config.DefaultDriverOption;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.awaitility.Awaitility;
import org.raftbroker.proto.admin.DescribeSubjectRequest;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.testservers.TestServer;
import org.raftbroker.testservers.TestServers;

/** Real PostgreSQL and Cassandra servers for a test cluster, with direct access to their tables. */
public record DatabaseTier(TestServer postgres, TestServer cassandra) implements AutoCloseable {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  public static DatabaseTier start(Path directory) {
    return new DatabaseTier(
        TestServers.postgres(directory.resolve("postgres")),
        TestServers.cassandra(directory.resolve("cassandra")));
  }

  /** Returns node settings that archive and evict every message immediately. */
  public String settings() {
    return """
    archive:
      enabled: true
      interval: 50ms
      localRetention: 0s
    cassandra:
      contactPoints: 127.0.0.1:%d
      replicationFactor: 1
    postgres:
      url: %s
      username: raftbroker
      password: raftbroker
    """
        .formatted(cassandra.port(), jdbcUrl());
  }

  public String jdbcUrl() {
    return "jdbc:postgresql://127.0.0.1:" + postgres.port() + "/raftbroker";
  }

  /** Returns the subject's catalog row, keyed by column name. */
  public Map<String, Object> catalogRow(String subject) throws SQLException {
    try (Connection connection =
            DriverManager.getConnection(jdbcUrl(), "raftbroker", "raftbroker");
        PreparedStatement query =
            connection.prepareStatement("SELECT * FROM raftbroker.subjects WHERE name = ?")) {
      query.setString(1, subject);
      try (ResultSet row = query.executeQuery()) {
        assertThat(row.next()).isTrue();
        Map<String, Object> values = new HashMap<>();
        ResultSetMetaData columns = row.getMetaData();
        for (int i = 1; i <= columns.getColumnCount(); i++) {
          values.put(columns.getColumnName(i), row.getObject(i));
        }
        return values;
      }
    }
  }

  public CqlSession session() {
    return CqlSession.builder()
        .withConfigLoader(
            DriverConfigLoader.programmaticBuilder()
                .withDuration(DefaultDriverOption.REQUEST_TIMEOUT, TIMEOUT)
                .withDuration(DefaultDriverOption.CONNECTION_INIT_QUERY_TIMEOUT, TIMEOUT)
                .withBoolean(DefaultDriverOption.METADATA_SCHEMA_ENABLED, false)
                .withInt(DefaultDriverOption.NETTY_IO_SHUTDOWN_QUIET_PERIOD, 0)
                .withInt(DefaultDriverOption.NETTY_ADMIN_SHUTDOWN_QUIET_PERIOD, 0)
                .build())
        .addContactPoint(new InetSocketAddress(InetAddress.getLoopbackAddress(), cassandra.port()))
        .withLocalDatacenter("datacenter1")
        .build();
  }

  /** Waits until only Cassandra has the subject's messages. */
  public static void awaitEvicted(LocalCluster nodes, String subject) {
    var request = DescribeSubjectRequest.newBuilder().setSubject(subject).build();
    Awaitility.await("no node has a message of " + subject)
        .atMost(TIMEOUT)
        .until(() ->
            nodes.clients().stream()
                .allMatch(
                    node -> node.admin(TIMEOUT).describeSubject(request).getStoredMessages() == 0));
  }

  @Override
  public void close() {
    cassandra.close();
    postgres.close();
  }
}
