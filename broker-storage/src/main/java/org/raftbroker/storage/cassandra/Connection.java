package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.CqlSessionBuilder;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import com.datastax.oss.driver.api.core.config.OptionsMap;
import com.datastax.oss.driver.api.core.config.TypedDriverOption;
import com.datastax.oss.driver.api.core.cql.BoundStatement;
import com.datastax.oss.driver.api.core.cql.PreparedStatement;
import com.datastax.oss.driver.api.core.ssl.ProgrammaticSslEngineFactory;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.Address;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.tls.Authorities;
import org.raftbroker.tls.Pem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The connection to Cassandra. A thread of its own tries to connect until it succeeds; the broker
 * starts without waiting for it. From then on, the driver keeps the connections and replaces broken
 * ones.
 */
final class Connection implements AutoCloseable {
  /** Short, because a server may start at any time. */
  private static final Duration RETRY = Duration.ofSeconds(2);

  /** The driver replaces broken connections after 1, 2, 4, and then every 5 seconds. */
  private static final Duration MAX_RECONNECT = Duration.ofSeconds(5);

  /** A silent node is detected after this long plus a request timeout. */
  private static final Duration HEARTBEAT = Duration.ofSeconds(5);

  private static final Duration CLOSE_LIMIT = Duration.ofSeconds(5);

  private static final Logger log = LoggerFactory.getLogger(CassandraArchive.class);

  private final CassandraConfig config;
  private final CommitLog commitLog;
  private final DriverFailure failures;
  private final Outage outage;
  private final ScheduledExecutorService connecting =
      Executors.newSingleThreadScheduledExecutor(
          task -> {
            Thread thread = new Thread(task, "cassandra-connect");
            thread.setDaemon(true);
            return thread;
          });

  private volatile @Nullable Connected connected;
  private volatile ArchiveException whyNot;

  // Guarded by this.
  private boolean closed;

  record Connected(CqlSession session, Map<Cql, PreparedStatement> prepared) {
    BoundStatement bind(Cql statement, Object... values) {
      return Objects.requireNonNull(prepared.get(statement)).bind(values);
    }
  }

  Connection(CassandraConfig config, CommitLog commitLog, DriverFailure failures, Outage outage) {
    this.config = config;
    this.commitLog = commitLog;
    this.failures = failures;
    this.outage = outage;
    this.whyNot = new ArchiveException(config.where() + " is not connected yet; try again");
  }

  void start() {
    connecting.execute(this::tryToConnect);
  }

  /** Returns the session, or throws an {@link ArchiveException} that says why there is none. */
  Connected connected() {
    Connected now = connected;
    if (now == null) {
      // A new one for each caller: stack trace and suppressed exceptions cannot be shared.
      ArchiveException why = whyNot;
      throw new ArchiveException(String.valueOf(why.getMessage()), why);
    }
    return now;
  }

  /** Does what {@link Schema#raise} does; fails with an {@link ArchiveException}. */
  void raiseLevel(int level) {
    CqlSession session = connected().session();
    try {
      new Schema(config, session).raise(level);
    } catch (RuntimeException e) {
      throw failures.of("a change of the tables", e);
    }
  }

  private void tryToConnect() {
    CqlSession session = null;
    try {
      session = open();
      new Schema(config, session).bringUp();
      take(new Connected(session, Cql.prepare(session, config.keyspace())));
    } catch (RuntimeException e) {
      if (session != null) {
        session.forceCloseAsync();
      }
      failed(failures.of("a connection", e));
    }
  }

  private synchronized void take(Connected found) {
    if (closed) {
      found.session().forceCloseAsync();
      return;
    }
    connected = found;
    outage.over();
    log.atInfo()
        .addKeyValue("contactPoints", config.contacts())
        .addKeyValue("keyspace", config.keyspace())
        .log("connected to the archive");
  }

  private synchronized void failed(ArchiveException failure) {
    if (!closed) {
      whyNot = failure;
      outage.failed(String.valueOf(failure.getMessage()), failure);
      var unused = connecting.schedule(this::tryToConnect, RETRY.toMillis(), TimeUnit.MILLISECONDS);
    }
  }

  /** Opens a session; blocks, and fails if no contact point answers. */
  private CqlSession open() {
    CqlSessionBuilder builder =
        CqlSession.builder()
            .withConfigLoader(DriverConfigLoader.fromMap(options()))
            .withLocalDatacenter(config.localDatacenter())
            .withNodeStateListener(commitLog)
            .addContactPoints(resolved());
    Credentials login = config.credentials();
    if (!login.isNone()) {
      builder.withAuthCredentials(login.username(), login.password().reveal());
    }
    Path ca = config.caFile();
    if (ca != null) {
      try {
        builder.withSslEngineFactory(
            new ProgrammaticSslEngineFactory(
                new Authorities(Pem.read(ca)).context(),
                null,
                /* requireHostnameValidation= */ true,
                /* allowDnsReverseLookupSan= */ false));
      } catch (IOException e) {
        throw new ArchiveException(e.getMessage() + "; see cassandra.caFile", e);
      }
    }
    return builder.build();
  }

  /** Looks up the addresses again for each attempt, because nodes in containers move. */
  private List<InetSocketAddress> resolved() {
    List<InetSocketAddress> addresses = new ArrayList<>();
    for (Address point : config.contactPoints()) {
      try {
        for (InetAddress address : InetAddress.getAllByName(point.host())) {
          addresses.add(new InetSocketAddress(address, point.port()));
        }
      } catch (UnknownHostException e) {
        // A contact point without an address is no worse than one that does not answer.
        log.atDebug().addKeyValue("host", point.host()).log("contact point has no address");
      }
    }
    if (addresses.isEmpty()) {
      throw new ArchiveException(
          config.where() + " has no address in DNS; see cassandra.contactPoints");
    }
    return addresses;
  }

  private OptionsMap options() {
    OptionsMap map = OptionsMap.driverDefaults();
    map.put(TypedDriverOption.SESSION_NAME, "cassandra");
    map.put(TypedDriverOption.REQUEST_TIMEOUT, config.requestTimeout());
    map.put(TypedDriverOption.REQUEST_CONSISTENCY, config.consistency().name());
    // All requests may be repeated, so the driver can try another node.
    map.put(TypedDriverOption.REQUEST_DEFAULT_IDEMPOTENCE, true);
    map.put(TypedDriverOption.CONNECTION_CONNECT_TIMEOUT, config.requestTimeout());
    map.put(TypedDriverOption.CONNECTION_INIT_QUERY_TIMEOUT, config.requestTimeout());
    map.put(TypedDriverOption.CONTROL_CONNECTION_TIMEOUT, config.requestTimeout());
    // Outage logs this, and only once.
    map.put(TypedDriverOption.CONNECTION_WARN_INIT_ERROR, false);
    map.put(TypedDriverOption.RECONNECTION_MAX_DELAY, MAX_RECONNECT);
    map.put(TypedDriverOption.HEARTBEAT_INTERVAL, HEARTBEAT);
    map.put(TypedDriverOption.HEARTBEAT_TIMEOUT, config.requestTimeout());
    map.put(TypedDriverOption.SOCKET_KEEP_ALIVE, true);
    // Every write has its own timestamp.
    map.put(TypedDriverOption.TIMESTAMP_GENERATOR_CLASS, "ServerSideTimestampGenerator");
    map.put(TypedDriverOption.MONITOR_REPORTING_ENABLED, false);
    map.put(TypedDriverOption.METADATA_SCHEMA_REFRESHED_KEYSPACES, List.of(config.keyspace()));
    // One thread reads and writes the sockets; Cassandra is at its limit before this thread is.
    map.put(TypedDriverOption.NETTY_IO_SIZE, 1);
    map.put(TypedDriverOption.NETTY_ADMIN_SIZE, 1);
    map.put(TypedDriverOption.NETTY_DAEMON, true);
    map.put(TypedDriverOption.NETTY_IO_SHUTDOWN_QUIET_PERIOD, 0);
    map.put(TypedDriverOption.NETTY_ADMIN_SHUTDOWN_QUIET_PERIOD, 0);
    return map;
  }

  /** Requests in progress may still complete; later ones fail. */
  @Override
  public void close() {
    Connected last;
    synchronized (this) {
      closed = true;
      last = connected;
      whyNot = new ArchiveException("the archive is closed");
      connected = null;
    }
    connecting.shutdownNow();
    if (last != null) {
      try {
        last.session()
            .closeAsync()
            .toCompletableFuture()
            .get(CLOSE_LIMIT.toMillis(), TimeUnit.MILLISECONDS);
      } catch (ExecutionException | TimeoutException e) {
        last.session().forceCloseAsync();
      } catch (InterruptedException e) {
        last.session().forceCloseAsync();
        Thread.currentThread().interrupt();
      }
    }
  }
}
