package org.raftbroker.systemtests.runner;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.config.DefaultDriverOption;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import com.google.protobuf.ByteString;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import org.raftbroker.localservers.CassandraRing;
import org.raftbroker.localservers.LocalPostgres;
import org.raftbroker.localservers.PortBlock;

/** A Cassandra cluster, and a PostgreSQL primary with an asynchronous standby. Not thread-safe. */
final class Databases {
  private static final String SETTINGS =
      """
      archive: {enabled: true}
      cassandra: {contactPoints: '%s', replicationFactor: %s}
      postgres: {url: 'jdbc:postgresql://127.0.0.1:%s,127.0.0.1:%s/%s', username: '%s', password: '%s'}
      """;

  final CassandraRing cassandra;

  private final Testbed testbed;
  private LocalPostgres primary;
  private LocalPostgres standby;
  private int markers;

  /** Starts the servers and registers them with the testbed for cleanup. */
  Databases(Testbed testbed) throws IOException, InterruptedException {
    this.testbed = testbed;
    int primaryPort = PortBlock.onePort();
    int standbyPort = PortBlock.onePort();
    LocalPostgres.start(home(primaryPort), primaryPort).close();
    LocalPostgres.copyData(home(primaryPort), home(standbyPort));
    primary = testbed.own(LocalPostgres.start(home(primaryPort), primaryPort));
    standby = startStandby(standbyPort, primaryPort);
    cassandra =
        testbed.own(
            CassandraRing.start(
                testbed.directory.resolve("cassandra"), testbed.plan.cassandraNodes));
  }

  private Path home(int port) {
    return testbed.directory.resolve("postgres-" + port);
  }

  private LocalPostgres startStandby(int port, int primaryPort) throws IOException {
    return testbed.own(LocalPostgres.startStandby(home(port), port, primaryPort));
  }

  /** Returns the node settings, in YAML. */
  String settings() {
    LocalPostgres.Account account = primary.account();
    return SETTINGS.formatted(
        String.join(",", cassandra.contactPoints()),
        cassandra.size(),
        primary.port(),
        standby.port(),
        account.database(),
        account.user(),
        account.password());
  }

  /**
   * Kills the primary, promotes a standby that lacks the last commits, and waits until the brokers
   * have written the lost rows again. The old primary becomes the new standby.
   */
  void failOver() throws IOException, SQLException {
    String replicated = publishMarker();
    Wait.until("the standby has " + replicated, () -> hasSubject(standby, replicated));
    standby.close();
    String lost = publishMarker();
    Wait.until("the catalog has " + lost, () -> hasSubject(primary, lost));
    primary.kill();

    int oldPort = primary.port();
    int newPort = standby.port();
    LocalPostgres.copyData(home(newPort), home(oldPort));
    primary = startStandby(newPort, oldPort);
    if (hasSubject(primary, lost)) {
      throw new IllegalStateException("the standby should lack " + lost);
    }
    primary.promote();
    standby = startStandby(oldPort, newPort);
    testbed.report.print("promoted a PostgreSQL standby that lacks the subject " + lost);
    Wait.until("the new primary's catalog has " + lost, () -> hasSubject(primary, lost));
  }

  /** Waits until every shard has saved a new metadata snapshot in the catalog. */
  void awaitMetadataSnapshots() {
    String query =
        "SELECT count(*) FROM raftbroker.snapshots WHERE taken_at_millis > "
            + System.currentTimeMillis();
    Wait.until(
        "all shards have a new metadata snapshot",
        () -> count(primary, query) == testbed.cluster().shardsNow());
  }

  /** Publishes to a single-use subject, so its catalog row is written once. Returns the name. */
  String publishMarker() {
    markers++;
    String subject = "marker." + markers;
    testbed.client().publish(subject, ByteString.copyFromUtf8(subject)).join();
    return subject;
  }

  private static boolean hasSubject(LocalPostgres server, String subject) throws SQLException {
    return count(server, "SELECT count(*) FROM raftbroker.subjects WHERE name = '" + subject + "'")
        > 0;
  }

  /** Keeps the timing of checkpoints from changing the size of the WAL. */
  void disableFullPageWrites() throws SQLException {
    try (Connection connection =
            DriverManager.getConnection(
                primary.jdbcUrl(), "postgres", primary.account().password());
        Statement statement = connection.createStatement()) {
      statement.execute("ALTER SYSTEM SET full_page_writes = off");
      statement.execute("SELECT pg_reload_conf()");
    }
  }

  /** Opens a session, which the caller closes. */
  CqlSession connectToCassandra() {
    String[] address = cassandra.contactPoints().get(0).split(":", -1);
    return CqlSession.builder()
        .addContactPoint(new InetSocketAddress(address[0], Integer.parseInt(address[1])))
        .withLocalDatacenter("datacenter1")
        .withConfigLoader(
            DriverConfigLoader.programmaticBuilder()
                .withDuration(DefaultDriverOption.REQUEST_TIMEOUT, Wait.WAIT_LIMIT)
                .withBoolean(DefaultDriverOption.METADATA_SCHEMA_ENABLED, false)
                .build())
        .build();
  }

  /** Returns the result of a query for one number on the primary. */
  long count(String query) throws SQLException {
    return count(primary, query);
  }

  static long count(LocalPostgres server, String query) throws SQLException {
    try (Connection connection = DriverManager.getConnection(urlWithLogin(server));
        Statement statement = connection.createStatement();
        ResultSet row = statement.executeQuery(query)) {
      row.next();
      return row.getLong(1);
    }
  }

  static String urlWithLogin(LocalPostgres server) {
    return "%s?user=%s&password=%s"
        .formatted(server.jdbcUrl(), server.account().user(), server.account().password());
  }
}
