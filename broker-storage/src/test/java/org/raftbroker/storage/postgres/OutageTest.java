package org.raftbroker.storage.postgres;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.netty.pkitesting.X509Bundle;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.config.Secret;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Catalog.ArchiveStep;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.Password;
import org.raftbroker.tls.SelfSigned;
import org.slf4j.LoggerFactory;

/**
 * Tests that the catalog reports clear errors and recovers automatically when the database is down,
 * is misconfigured or denies access.
 */
@Tag("slow")
final class OutageTest {
  private static final Incarnation LIFE = new Incarnation(1, 7);
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  private final PostgresConfig config = TestPostgres.freshConfig(Duration.ofSeconds(2));

  @Test
  void tlsTrustsOnlyServersSignedByConfiguredCa(@TempDir Path directory) throws Exception {
    X509Bundle own = SelfSigned.forLoopback();
    enableTls(own);
    Path ca = directory.resolve("ca.crt");
    Duration timeout = Duration.ofSeconds(20);
    PostgresConfig verifying =
        new PostgresConfig(
            config.url() + "?sslmode=verify-full&sslrootcert=" + ca,
            config.username(),
            config.password(),
            config.schema(),
            timeout,
            timeout);

    try {
      Files.writeString(ca, own.getCertificatePEM());
      try (PostgresCatalog catalog = new PostgresCatalog(verifying, "ours", 3)) {
        catalog.open(0, LIFE);
      }
      Files.writeString(ca, SelfSigned.forLoopback().getCertificatePEM());
      try (PostgresCatalog catalog =
          new PostgresCatalog(
              TestPostgres.config(verifying.url(), "raftbroker", "raftbroker", config.schema()),
              "ours",
              3)) {
        assertThatThrownBy(() -> catalog.shard(0)).hasMessageContaining("SSL");
      }
    } finally {
      disableTls();
    }
  }

  /** Regression test: the driver read every PEM key as an RSA key. */
  @Test
  void presentsAnEcClientKey(@TempDir Path directory) throws Exception {
    X509Bundle own = SelfSigned.forLoopback();
    Path certificate = Files.writeString(directory.resolve("tls.crt"), own.getCertificatePEM());
    Path key =
        Files.writeString(Files.createTempFile(directory, "tls", ".key"), own.getPrivateKeyPEM());
    String url = config.url() + "?sslmode=require&sslcert=" + certificate + "&sslkey=" + key;
    enableTls(own);

    try (var catalog =
        new PostgresCatalog(
            new PostgresConfig(
                url, config.username(), config.password(), config.schema(), TIMEOUT, TIMEOUT),
            "ours",
            3)) {
      catalog.open(0, LIFE);

      TestPostgres.sql(
          "DO 'BEGIN ASSERT EXISTS (SELECT FROM pg_stat_ssl WHERE client_dn IS NOT NULL); END'");
    } finally {
      disableTls();
    }
  }

  @Test
  void callsToSuspendedServerTimeOut() {
    try (PostgresCatalog catalog = new PostgresCatalog(config, "ours", 3)) {
      catalog.open(0, LIFE);
      Duration limit =
          config.connectTimeout().multipliedBy(2).plus(config.queryTimeout()).plusSeconds(2);

      TestPostgres.suspend(() -> {
        for (int i = 0; i < 2; i++) {
          long start = System.nanoTime();
          assertThatThrownBy(() -> catalog.record(step(1)))
              .isInstanceOf(ArchiveException.class)
              .hasMessageContaining("cannot be reached");
          assertThat(Duration.ofNanos(System.nanoTime() - start)).isLessThan(limit);
        }
      });

      catalog.record(step(2));
      assertThat(catalog.shard(0).orElseThrow().archivedIndex()).isEqualTo(2);
    }
  }

  @Test
  void recoversIfServerIsSuspendedAtFirstConnection() {
    try (PostgresCatalog catalog = new PostgresCatalog(config, "ours", 3)) {
      TestPostgres.suspend(() ->
          assertThatThrownBy(() -> catalog.shard(0))
              .isInstanceOf(ArchiveException.class)
              .hasMessageContaining("cannot be reached"));

      assertThat(catalog.shard(0)).isEmpty();
    }
  }

  @Test
  void reconnectsAfterServerRestart() {
    try (PostgresCatalog catalog = new PostgresCatalog(config, "ours", 3)) {
      catalog.open(0, LIFE);
      catalog.record(step(1));

      TestPostgres.restart(() ->
          assertThatThrownBy(() -> catalog.record(step(2)))
              .isInstanceOf(ArchiveException.class)
              .hasMessageContaining("cannot be reached"));

      catalog.record(step(3));
      assertThat(catalog.shard(0).orElseThrow().archivedIndex()).isEqualTo(3);
    }
  }

  @Test
  void picksUpRotatedPassword(@TempDir Path directory) throws Exception {
    String user = createUser();
    Path file = Files.writeString(directory.resolve("password"), "first\n");
    try (PostgresCatalog catalog =
        connect(config.url(), user, new Password(new Secret(""), file))) {
      catalog.open(0, LIFE);

      TestPostgres.sql("ALTER ROLE " + user + " PASSWORD 'second'");
      Files.writeString(file, "second\n");
      disconnect(user);

      await()
          .atMost(TIMEOUT)
          .ignoreException(ArchiveException.class)
          .untilAsserted(() -> catalog.record(step(1)));
    }
  }

  /**
   * Regression test: after a switchover, the pool kept its connections to the old primary for half
   * an hour.
   */
  @Test
  void replacesReadOnlyConnections() throws Exception {
    String user = createUser();
    try (PostgresCatalog catalog = connect(config.url(), user, Password.of("first"))) {
      catalog.open(0, LIFE);
      TestPostgres.sql("ALTER ROLE " + user + " SET default_transaction_read_only = on");
      disconnect(user);
      await()
          .atMost(TIMEOUT)
          .untilAsserted(() ->
              assertThatThrownBy(() -> catalog.record(step(1)))
                  .hasMessageContaining("is read-only"));

      TestPostgres.sql("ALTER ROLE " + user + " RESET ALL"); // affects only new sessions
      catalog.record(step(2));

      assertThat(catalog.shard(0).orElseThrow().archivedIndex()).isEqualTo(2);
    }
  }

  @Test
  void worksBehindPgBouncerInTransactionMode() throws Exception {
    try (PgBouncer pooler = new PgBouncer();
        PostgresCatalog catalog = connect(pooler.url(), "raftbroker", config.password())) {
      catalog.open(0, LIFE);
      for (int index = 1; index <= 10; index++) { // the driver names a statement on its fifth use
        catalog.record(step(index));
      }

      assertThat(TestPostgres.sql("SELECT archived_index FROM " + config.schema() + ".shards"))
          .isEqualTo("10");
    }
  }

  private PostgresCatalog connect(String url, String user, Password password) {
    return new PostgresCatalog(
        new PostgresConfig(url, user, password, config.schema(), TIMEOUT, TIMEOUT), "ours", 3);
  }

  private static String createUser() throws SQLException {
    String user = "broker_" + System.nanoTime();
    TestPostgres.sql("CREATE ROLE " + user + " LOGIN PASSWORD 'first' IN ROLE raftbroker");
    return user;
  }

  private static void disconnect(String user) throws SQLException {
    TestPostgres.sql(
        "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = '"
            + user
            + "'");
  }

  @Test
  void logsOutageStartAndEndOnce() {
    Logger logger = (Logger) LoggerFactory.getLogger(CatalogDatabase.class);
    ListAppender<ILoggingEvent> logged = new ListAppender<>();
    logged.start();
    logger.setLevel(Level.INFO);
    logger.addAppender(logged);
    try (PostgresCatalog catalog = new PostgresCatalog(config, "ours", 3)) {
      catalog.shard(0);
      TestPostgres.restart(() -> {
        for (int i = 0; i < 5; i++) {
          assertThatThrownBy(() -> catalog.shard(0)).isInstanceOf(ArchiveException.class);
        }
      });
      catalog.shard(0);
      catalog.shard(0);
    } finally {
      logger.detachAppender(logged);
      logger.setLevel(null);
    }

    assertThat(logged.list)
        .extracting(event -> event.getLevel() + " " + event.getMessage())
        .containsExactly("WARN catalog unavailable", "INFO catalog available again");
  }

  @Test
  void errorIdentifiesUnreachableServer() throws IOException {
    String url = "jdbc:postgresql://127.0.0.1:" + PortBlock.onePort() + "/raftbroker";

    assertRejected(
        TestPostgres.config(url, "raftbroker", "raftbroker", "any"),
        "PostgreSQL at " + url + " cannot be reached");
  }

  @Test
  void reportsWrongOrMissingPasswordWithoutRevealingIt() {
    String url = TestPostgres.url("raftbroker");

    assertRejected(
        TestPostgres.config(url, "raftbroker", "s3cret", config.schema()),
        "rejected the password of user \"raftbroker\"; set postgres.username and"
            + " postgres.password");
    assertRejected(
        TestPostgres.config(url, "raftbroker", "", config.schema()), "rejected the password");
  }

  @Test
  void missingDatabaseErrorExplainsHowToCreateIt() {
    String url = TestPostgres.url("nowhere");

    assertRejected(
        TestPostgres.config(url, "raftbroker", "raftbroker", config.schema()),
        "has no such database; create it (CREATE DATABASE ... OWNER raftbroker ENCODING 'UTF8')");
  }

  @Test
  void missingSchemaPrivilegeErrorNamesRequiredGrant() throws SQLException {
    String user = "guest_" + System.nanoTime();
    TestPostgres.sql("CREATE ROLE " + user + " LOGIN PASSWORD 'guest'");

    assertRejected(
        TestPostgres.config(TestPostgres.url("raftbroker"), user, "guest", config.schema()),
        "denied user \""
            + user
            + "\" a privilege that the catalog requires; allow the user to create the schema");
  }

  @Test
  void rejectsDatabaseWithWrongEncoding() throws SQLException {
    String database = "latin_" + System.nanoTime();
    TestPostgres.sql(
        "CREATE DATABASE "
            + database
            + " OWNER raftbroker ENCODING 'LATIN1' TEMPLATE template0 LOCALE 'C'");
    String url = TestPostgres.url(database);

    assertRejected(
        TestPostgres.config(url, "raftbroker", "raftbroker", "s"), "uses encoding LATIN1");
  }

  @Test
  void doesNotModifyNewerSchema() throws SQLException {
    try (PostgresCatalog catalog = new PostgresCatalog(config, "ours", 3)) {
      catalog.shard(0);
    }
    TestPostgres.sql(
        "INSERT INTO %s.flyway_schema_history SELECT installed_rank + 99, '99', 'later', type,"
                .formatted(config.schema())
            + " 'V99__later.sql', checksum, installed_by, installed_on, execution_time, success"
            + " FROM %s.flyway_schema_history WHERE version = '1.1'".formatted(config.schema()));

    assertRejected(config, "is at version 99, which was written by a newer RaftBroker");
  }

  @Test
  void rejectsCallsAfterClose() {
    PostgresCatalog catalog = new PostgresCatalog(config, "ours", 3);
    catalog.shard(0);
    catalog.close();

    assertThatThrownBy(() -> catalog.shard(0))
        .isInstanceOf(ArchiveException.class)
        .hasMessageContaining("closed");
  }

  private static void assertRejected(PostgresConfig config, String message) {
    try (PostgresCatalog catalog = new PostgresCatalog(config, "ours", 3)) {
      for (int i = 0; i < 2; i++) {
        assertThatThrownBy(() -> catalog.shard(0))
            .isInstanceOf(ArchiveException.class)
            .hasMessageContaining(message)
            .hasMessageNotContaining("s3cret");
      }
    }
  }

  private static ArchiveStep step(long index) {
    return new ArchiveStep(0, LIFE, -1, index, List.of(), List.of(), List.of(), 0, 1, 1);
  }

  private static void enableTls(X509Bundle own) throws Exception {
    TestPostgres.sql(
        "COPY (SELECT WHERE false) TO PROGRAM 'umask 077; echo \"%s\" >server.key; echo \"%s\" >server.crt'"
            .formatted(own.getPrivateKeyPEM(), own.getCertificatePEM()));
    TestPostgres.sql("ALTER SYSTEM SET ssl = on");
    TestPostgres.sql("ALTER SYSTEM SET ssl_ca_file = 'server.crt'");
    TestPostgres.restart(() -> {});
  }

  private static void disableTls() throws Exception {
    TestPostgres.sql("ALTER SYSTEM RESET ssl");
    TestPostgres.restart(() -> {});
  }
}
