package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.cql.BoundStatement;
import com.datastax.oss.driver.api.core.cql.PreparedStatement;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The connection to Cassandra. A background task connects, and then keeps checking that the
 * keyspace can be read; the broker starts without waiting for it. The driver replaces broken
 * connections, but only to known addresses. If all nodes are unreachable, the task opens a new
 * session from the contact points.
 */
final class Connection implements AutoCloseable {
  private static final Duration CHECK_PERIOD = Duration.ofSeconds(2);
  private static final Duration CLOSE_LIMIT = Duration.ofSeconds(5);

  private static final Logger log = LoggerFactory.getLogger(CassandraArchive.class);

  private final CassandraConfig config;
  private final Supplier<CqlSession> sessions;
  private final CommitLog commitLog;
  private final DriverFailure failures;
  private final Outage outage;
  private final Scheduler connecting;
  private final Supplier<KeyspaceOwner> owner;

  // The driver session. It is opened before the tables are checked, and requests may use it only
  // once the tables exist.
  private volatile @Nullable CqlSession session;
  private volatile @Nullable Connected connected;
  private volatile ArchiveException unavailableError;
  private volatile @Nullable String replicationShortfall;
  private volatile boolean isStarting = true;

  // Confined to the connecting thread.
  private @Nullable KeyspaceOwner verifiedOwner;
  // Guarded by this.
  private boolean closed;

  /**
   * @param version the feature level of the tables
   */
  record Connected(CqlSession session, int version, Map<Cql, PreparedStatement> prepared) {
    BoundStatement bind(Cql statement, Object... values) {
      return statement(statement).bind(values);
    }

    PreparedStatement statement(Cql statement) {
      PreparedStatement found = prepared.get(statement);
      if (found == null) {
        throw new ArchiveException(
            "the keyspace has not been migrated to the cluster's feature level yet; try again");
      }
      return found;
    }
  }

  /**
   * @param sessions opens a session from the contact points; may block and throw
   */
  Connection(
      CassandraConfig config,
      Supplier<CqlSession> sessions,
      CommitLog commitLog,
      DriverFailure failures,
      Outage outage,
      Supplier<KeyspaceOwner> owner,
      Scheduler scheduler) {
    this.owner = owner;
    this.connecting = scheduler.fork("cassandra-connect", 1);
    this.config = config;
    this.sessions = sessions;
    this.commitLog = commitLog;
    this.failures = failures;
    this.outage = outage;
    this.unavailableError =
        new ArchiveException(config.where() + " is not connected yet; try again");
  }

  void start() {
    connecting.repeat("cassandra-connection", Duration.ZERO, CHECK_PERIOD, this::check);
  }

  /** Runs a schema operation on the connecting thread, even if the keyspace is not usable yet. */
  <T> CompletableFuture<T> administer(Function<Schema, T> step) {
    return CompletableFuture.supplyAsync(() -> withSchema(step), connecting);
  }

  /** Checks the keyspace now, and completes once it can be used. */
  CompletableFuture<Void> refresh() {
    return CompletableFuture.runAsync(this::check, connecting);
  }

  /**
   * Starts a request once the first attempt to connect has succeeded or failed. The broker reports
   * readiness earlier, so its clients would otherwise see errors after every restart.
   */
  <T extends @Nullable Object> CompletableFuture<T> afterFirstAttempt(
      Supplier<CompletableFuture<T>> request) {
    if (!isStarting) {
      return request.get();
    }
    return CompletableFuture.runAsync(this::checkIfStarting, connecting)
        .handle((done, failure) -> request) // the request itself reports a failed attempt
        .thenCompose(Supplier::get);
  }

  private void checkIfStarting() {
    if (isStarting) {
      check();
    }
  }

  /** Returns the feature level of the tables; 0 without a connection. */
  int version() {
    Connected now = connected;
    return now == null ? 0 : now.version;
  }

  @Nullable String replicationShortfall() {
    return replicationShortfall;
  }

  /** Returns the session, or throws an {@link ArchiveException} that says why there is none. */
  Connected connected() {
    Connected now = connected;
    if (now == null) {
      // Create a new exception per caller, because stack traces and suppressed exceptions cannot be
      // shared.
      ArchiveException why = unavailableError;
      throw new ArchiveException(String.valueOf(why.getMessage()), why);
    }
    return now;
  }

  boolean isBelow(int level) {
    Connected now = connected;
    return now != null && now.version < level;
  }

  private void check() {
    KeyspaceOwner expected = owner.get();
    if (expected.claim() != KeyspaceOwner.Claim.PENDING) {
      publish(withSchema(schema -> verify(schema, expected)));
    }
  }

  private Connected verify(Schema schema, KeyspaceOwner expected) {
    Connected before = connected;
    int version;
    try {
      if (before != null
          && expected.equals(verifiedOwner)
          && expected.claim() == KeyspaceOwner.Claim.RECORDED) {
        version = schema.renewClaim(expected.archiveId(), before.version);
      } else {
        version = schema.requireTables();
        schema.requireOwner(expected.archiveId(), expected.claim() == KeyspaceOwner.Claim.OPTIONAL);
        verifiedOwner = expected;
      }
    } catch (ArchiveException foreign) {
      connected = null; // the contact points may now lead to a different cluster
      throw foreign;
    }
    replicationShortfall = schema.replicationShortfall(expected.localCopies());
    return before != null && before.version == version
        ? before
        : new Connected(
            schema.session(), version, Cql.prepare(schema.session(), config.keyspace(), version));
  }

  /** Runs on the connecting thread. Throws an {@link ArchiveException}. */
  private <T> T withSchema(Function<Schema, T> step) {
    try {
      return step.apply(new Schema(config, reconnectIfLost()));
    } catch (RuntimeException e) {
      throw remember(failures.of("a connection", e));
    }
  }

  /** Returns the session, after replacing it if it has lost all its connections. */
  private CqlSession reconnectIfLost() {
    CqlSession current = session;
    if (current != null && hasConnections(current)) {
      return current;
    }
    CqlSession opened = sessions.get();
    if (current != null && hasConnections(current)) {
      // The driver has reconnected in the meantime. Closing its session would fail new requests.
      opened.forceCloseAsync();
      return current;
    }
    replaceSession(opened);
    commitLog.follow(opened);
    return opened;
  }

  private static boolean hasConnections(CqlSession session) {
    return session.getMetadata().getNodes().values().stream()
        .anyMatch(node -> node.getOpenConnections() > 0);
  }

  private synchronized void replaceSession(CqlSession opened) {
    CqlSession obsolete = closed ? opened : session;
    if (obsolete != null) {
      obsolete.forceCloseAsync();
      commitLog.onOutage();
    }
    connected = null;
    session = opened;
  }

  private synchronized void publish(Connected found) {
    if (!closed && !found.equals(connected)) {
      connected = found;
      isStarting = false;
      unavailableError = new ArchiveException(config.where() + " is reconnecting; try again");
      outage.over();
      log.atInfo()
          .addKeyValue("contactPoints", config.contacts())
          .addKeyValue("keyspace", config.keyspace())
          .log("connected to the archive");
    }
  }

  private synchronized ArchiveException remember(ArchiveException failure) {
    if (!closed) {
      unavailableError = failure;
    }
    isStarting = false;
    return failure;
  }

  /** Closes the connection. In-flight requests may still complete; later requests fail. */
  @Override
  public void close() {
    CqlSession last;
    synchronized (this) {
      closed = true;
      isStarting = false;
      last = session;
      unavailableError = new ArchiveException("the archive is closed");
      connected = null;
    }
    connecting.close();
    if (last != null) {
      try {
        last.closeAsync().toCompletableFuture().get(CLOSE_LIMIT.toMillis(), TimeUnit.MILLISECONDS);
      } catch (ExecutionException | TimeoutException e) {
        last.forceCloseAsync();
      } catch (InterruptedException e) {
        last.forceCloseAsync();
        Thread.currentThread().interrupt();
      }
    }
  }
}
