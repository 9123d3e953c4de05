package org.raftbroker.storage.postgres;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.Password;
import org.raftbroker.testservers.TestServer;
import org.raftbroker.testservers.TestServers;

/** One real server for all tests in this JVM. Each test uses its own schema. */
final class TestPostgres {
  private static final AtomicInteger SCHEMAS = new AtomicInteger();

  private static @Nullable TestServer server;

  private TestPostgres() {}

  private static synchronized TestServer server() {
    if (server == null) {
      try {
        server = TestServers.postgres(Files.createTempDirectory(Path.of("target"), "postgres-"));
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
    return server;
  }

  /** Restarts the server on the same port, as during maintenance. */
  static synchronized void restart(Runnable whileDown) {
    server().stop();
    try {
      whileDown.run();
    } finally {
      server().start();
    }
  }

  /** Pauses all processes of the server during the call, as on a machine that hangs. */
  static void suspend(Runnable meanwhile) {
    server().pause();
    try {
      meanwhile.run();
    } finally {
      server().resume();
    }
  }

  /**
   * Returns a configuration with a new schema.
   *
   * @param timeout the connection and query timeout. On a busy machine, both take seconds
   */
  static PostgresConfig freshConfig(Duration timeout) {
    String schema = "test_" + System.nanoTime() + "_" + SCHEMAS.incrementAndGet();
    return new PostgresConfig(
        url("raftbroker"), "raftbroker", Password.of("raftbroker"), schema, timeout, timeout);
  }

  static PostgresConfig config(String url, String user, String password, String schema) {
    return new PostgresConfig(
        url, user, Password.of(password), schema, Duration.ofSeconds(2), Duration.ofSeconds(2));
  }

  static int port() {
    return server().port();
  }

  static String url(String database) {
    return "jdbc:postgresql://127.0.0.1:" + server().port() + "/" + database;
  }

  /**
   * Runs a statement as the superuser. Returns the first column of the first row, or null if there
   * is none.
   */
  static @Nullable String sql(String statement) throws SQLException {
    try (Connection connection =
            DriverManager.getConnection(url("raftbroker"), "postgres", "raftbroker");
        Statement plain = connection.createStatement()) {
      if (!plain.execute(statement)) {
        return null;
      }
      try (ResultSet rows = plain.getResultSet()) {
        return rows.next() ? rows.getString(1) : null;
      }
    }
  }
}
