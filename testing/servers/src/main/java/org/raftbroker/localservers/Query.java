package org.raftbroker.localservers;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.DriverException;
import com.datastax.oss.driver.api.core.config.DefaultDriverOption;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import com.datastax.oss.driver.api.core.cql.Row;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.localservers.LocalPostgres.Account;

/**
 * Waits until a query returns a row, and prints that row. {@code ./quickstart} runs it with the
 * server's database drivers, because {@code cqlsh} and {@code psql} may not be installed.
 */
public final class Query {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);
  private static final long POLL_MILLIS = 200;

  private Query() {}

  /** Takes {@code cassandra} or {@code postgres}, a port and a query. Exits with 1 on failure. */
  public static void main(String[] arguments) throws Exception {
    int port = Integer.parseInt(arguments[1]);
    try {
      if (arguments[0].equals("cassandra")) {
        printFromCassandra(port, arguments[2]);
      } else {
        printFromPostgres(port, arguments[2]);
      }
    } catch (DriverException | SQLException | TimeoutException e) {
      System.err.println("The query failed: " + e.getMessage());
      System.exit(1);
    }
  }

  private static void printFromCassandra(int port, String query) throws Exception {
    try (CqlSession session =
        CqlSession.builder()
            .withConfigLoader(
                DriverConfigLoader.programmaticBuilder()
                    .withDuration(DefaultDriverOption.REQUEST_TIMEOUT, TIMEOUT)
                    .withBoolean(DefaultDriverOption.METADATA_SCHEMA_ENABLED, false)
                    .withInt(DefaultDriverOption.NETTY_IO_SHUTDOWN_QUIET_PERIOD, 0)
                    .withInt(DefaultDriverOption.NETTY_ADMIN_SHUTDOWN_QUIET_PERIOD, 0)
                    .build())
            .addContactPoint(new InetSocketAddress(InetAddress.getLoopbackAddress(), port))
            .withLocalDatacenter("datacenter1")
            .build()) {
      Row row = await(() -> session.execute(query).one());
      for (int i = 0; i < row.size(); i++) {
        print(row.getColumnDefinitions().get(i).getName().asInternal(), row.getObject(i));
      }
    }
  }

  private static void printFromPostgres(int port, String query) throws Exception {
    Account account = Account.DEFAULT;
    String url = "jdbc:postgresql://127.0.0.1:" + port + "/" + account.database();
    try (Connection connection =
            DriverManager.getConnection(url, account.user(), account.password());
        Statement statement = connection.createStatement()) {
      ResultSet row =
          await(() -> {
            ResultSet rows = statement.executeQuery(query);
            return rows.next() ? rows : null;
          });
      for (int i = 1; i <= row.getMetaData().getColumnCount(); i++) {
        print(row.getMetaData().getColumnLabel(i), row.getString(i));
      }
    }
  }

  private static <T> T await(Callable<@Nullable T> query) throws Exception {
    long startNanos = System.nanoTime();
    while (System.nanoTime() - startNanos < TIMEOUT.toNanos()) {
      T row = query.call();
      if (row != null) {
        return row;
      }
      Thread.sleep(POLL_MILLIS); // archiving is asynchronous, and signals nothing
    }
    throw new TimeoutException(
        "no row within " + TIMEOUT.toSeconds() + " s; run \"bin/brokerctl storage check\"");
  }

  private static void print(String column, @Nullable Object value) {
    System.out.printf("%-17s | %s%n", column, value);
  }
}
