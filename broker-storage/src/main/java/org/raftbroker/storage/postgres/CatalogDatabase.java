package org.raftbroker.storage.postgres;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import org.flywaydb.core.api.FlywayException;
import org.jspecify.annotations.Nullable;
import org.postgresql.ds.PGSimpleDataSource;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Password;
import org.raftbroker.time.DaemonThreads;
import org.raftbroker.tls.Pem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The connections to the catalog. The first call connects and creates the tables; if that fails, a
 * later call tries again. Thread-safe.
 *
 * <p>No call blocks for much longer than the sum of the connection timeout and the query timeout,
 * whatever the server does: both are enforced at the socket.
 */
final class CatalogDatabase implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(CatalogDatabase.class);

  /**
   * Maximum number of connections per node. Each shard's archiver runs one short transaction per
   * second, so four connections serve many shards. By default, PostgreSQL allows only 100
   * connections in total.
   */
  static final int MAX_CONNECTIONS = 4;

  // SQLSTATEs
  private static final String READ_ONLY = "25006";
  private static final String UNDEFINED_TABLE = "42P01";

  private final PostgresConfig config;
  private final CatalogSchema schema;
  private final Failures failures;
  private final AtomicBoolean down = new AtomicBoolean();
  private final Object lock = new Object();

  private @Nullable HikariDataSource up; // guarded by lock

  /** The last attempt to connect; callers share it while it is in progress. Guarded by lock. */
  private @Nullable FutureTask<HikariDataSource> bringUp;

  private boolean closed; // guarded by lock

  CatalogDatabase(PostgresConfig config, CatalogSchema schema) {
    this.config = config;
    this.schema = schema;
    this.failures = new Failures(config);
  }

  /** The work to perform in a transaction. */
  interface Work<T> {
    T in(Connection connection) throws SQLException;
  }

  /**
   * Runs {@code work} in its own transaction: READ COMMITTED, committed unless {@code work} throws.
   *
   * @throws ArchiveException if the database cannot be used, or if {@code work} throws it
   */
  <T> T call(Work<T> work) {
    HikariDataSource pool = pool();
    try {
      T result;
      try (Connection connection = connection(pool)) {
        // When the connection returns to the pool, uncommitted work is rolled back.
        schema.beginTransaction(connection);
        result = work.in(connection);
        connection.commit();
      }
      noteUp();
      return result;
    } catch (SQLException e) {
      // Discard the pool on these errors. After a switchover, only new connections reach the new
      // primary, and a new pool also recreates dropped tables.
      if (READ_ONLY.equals(e.getSQLState()) || UNDEFINED_TABLE.equals(e.getSQLState())) {
        giveUp(pool);
      }
      throw noteDown(failures.of(e));
    }
  }

  /** Migrates the tables to a feature level. The initial connection checks run first. */
  void migrate(int level) {
    var _ = pool();
    try {
      schema.migrate(server(), level);
    } catch (FlywayException e) {
      throw failures.of(e);
    }
  }

  private Connection connection(HikariDataSource pool) throws SQLException {
    try {
      return pool.getConnection();
    } catch (SQLTransientConnectionException e) {
      // Discard a pool that cannot connect, because it backs off for up to ten seconds even if the
      // server is back, whereas a new pool connects immediately. Keep the pool if the exception has
      // no cause, which only means that all connections are busy.
      if (e.getCause() != null) {
        giveUp(pool);
      }
      throw e;
    }
  }

  @SuppressWarnings("ReferenceEquality") // identifies the current pool
  private void giveUp(HikariDataSource pool) {
    synchronized (lock) {
      if (up != pool) {
        return; // another thread already discarded the pool
      }
      up = null;
    }
    // Close the pool in the background, because closing blocks until the pool's threads exit.
    DaemonThreads.start("catalog-pool-close", pool::close);
  }

  private HikariDataSource pool() {
    FutureTask<HikariDataSource> attempt;
    synchronized (lock) {
      if (closed) {
        throw alreadyClosed();
      }
      if (up != null) {
        return up;
      }
      if (bringUp == null || bringUp.isDone()) { // the attempt failed, or its pool was discarded
        bringUp = new FutureTask<>(this::open);
      }
      attempt = bringUp;
    }
    attempt.run(); // no-op if another caller already started it
    try {
      return attempt.get();
    } catch (ExecutionException e) {
      Throwable cause = e.getCause();
      if (cause instanceof ArchiveException rejection) {
        // The exception is shared with other threads, so each gets its own copy.
        throw noteDown(new ArchiveException(String.valueOf(rejection.getMessage()), rejection));
      }
      if (cause instanceof SQLException || cause instanceof FlywayException) {
        throw noteDown(failures.of(cause));
      }
      throw new IllegalStateException(cause);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ArchiveException("interrupted while connecting to the catalog", e);
    }
  }

  private HikariDataSource open() throws SQLException {
    PGSimpleDataSource server = server();
    // Bypass the pool, which would wait, retry, and then report a less specific cause.
    schema.prepare(server);
    HikariConfig settings = new HikariConfig();
    settings.setPoolName("catalog");
    settings.setDataSource(server);
    settings.setMaximumPoolSize(MAX_CONNECTIONS);
    settings.setMinimumIdle(0); // a node that archives nothing holds no connection
    settings.setAutoCommit(false);

    settings.setConnectionTimeout(config.connectTimeout().toMillis());
    settings.setValidationTimeout(config.connectTimeout().toMillis());
    settings.setInitializationFailTimeout(-1); // prepare() has just verified connectivity
    HikariDataSource opened = new HikariDataSource(settings);
    synchronized (lock) {
      if (!closed) {
        up = opened;
        return opened;
      }
    }
    opened.close();
    throw alreadyClosed();
  }

  private static ArchiveException alreadyClosed() {
    return new ArchiveException("the catalog is closed; this node is shutting down");
  }

  private PGSimpleDataSource server() {
    int queryMillis = Math.toIntExact(config.queryTimeout().toMillis());
    PGSimpleDataSource server = new ReloadingDataSource(config.password());
    server.setUrl(config.url());
    server.setUser(config.username());
    server.setPrepareThreshold(0); // named statements are session state, which a pooler loses
    if (server.getServerNames().length > 1) {
      server.setTargetServerType("primary");
    }
    server.setApplicationName("raftbroker");
    server.setConnectTimeout(seconds(config.connectTimeout().toMillis()));
    server.setLoginTimeout(seconds(config.connectTimeout().toMillis()));
    server.setSocketTimeout(seconds(queryMillis));
    server.setTcpKeepAlive(true);
    return server;
  }

  /** Reads the password and the type of the client key again for each connection. */
  private static final class ReloadingDataSource extends PGSimpleDataSource {
    private static final long serialVersionUID = 1L;
    private final transient Password login;

    ReloadingDataSource(Password login) {
      this.login = login;
    }

    @Override
    public Connection getConnection() throws SQLException {
      detectKeyAlgorithm();
      String current = login.current();
      return getConnection(getUser(), current.isEmpty() ? null : current);
    }

    /** The driver assumes RSA. */
    private void detectKeyAlgorithm() throws SQLException {
      String file = getSslCert();
      if (file == null || !Files.isRegularFile(Path.of(file))) {
        return;
      }
      try {
        setPemKeyAlgorithm(Pem.read(Path.of(file)).certificates()[0].getPublicKey().getAlgorithm());
      } catch (IOException e) {
        throw new SQLException(e.getMessage(), e);
      }
    }
  }

  /**
   * Converts a timeout to whole seconds for the driver. Rounds up, because 0 would disable the
   * timeout.
   */
  private static int seconds(long millis) {
    return Math.toIntExact((millis + 999) / 1000);
  }

  private ArchiveException noteDown(ArchiveException failure) {
    if (down.compareAndSet(false, true)) {
      log.atWarn().addKeyValue("reason", failure.getMessage()).log("catalog unavailable");
    }
    return failure;
  }

  private void noteUp() {
    if (down.compareAndSet(true, false)) {
      log.atInfo().addKeyValue("url", config.url()).log("catalog available again");
    }
  }

  @Override
  public void close() {
    HikariDataSource pool;
    synchronized (lock) {
      closed = true;
      pool = up;
      up = null;
    }
    if (pool != null) {
      pool.close();
    }
  }
}
