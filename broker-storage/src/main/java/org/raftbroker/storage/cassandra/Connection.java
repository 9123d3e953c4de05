package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.cql.BoundStatement;
import com.datastax.oss.driver.api.core.cql.PreparedStatement;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The connection to Cassandra. A background task connects, and then keeps checking that the
 * keyspace can be read; the broker starts without waiting for it. The driver replaces broken
 * connections, but only to addresses that it knows. If it has lost all nodes, the task opens a new
 * session from the contact points.
 */
final class Connection implements AutoCloseable {
  private static final Duration CHECK_PERIOD = Duration.ofSeconds(2);
  private static final Duration CLOSE_LIMIT = Duration.ofSeconds(5);

  private static final Logger log = LoggerFactory.getLogger(CassandraArchive.class);

  private final CassandraConfig config;
  private final CommitLog commitLog;
  private final DriverFailure failures;
  private final Outage outage;
  private final Scheduler connecting;

  // The session exists first; requests may use it once the tables exist too.
  private volatile @Nullable CqlSession session;
  private volatile @Nullable Connected connected;
  private volatile ArchiveException whyNot;

  // Guarded by this.
  private boolean closed;

  record Connected(CqlSession session, Map<Cql, PreparedStatement> prepared) {
    BoundStatement bind(Cql statement, Object... values) {
      return Objects.requireNonNull(prepared.get(statement)).bind(values);
    }
  }

  Connection(
      CassandraConfig config,
      CommitLog commitLog,
      DriverFailure failures,
      Outage outage,
      Scheduler scheduler) {
    this.connecting = scheduler.fork("cassandra-connect", 1);
    this.config = config;
    this.commitLog = commitLog;
    this.failures = failures;
    this.outage = outage;
    this.whyNot = new ArchiveException(config.where() + " is not connected yet; try again");
  }

  void start() {
    connecting.repeat("cassandra-connection", Duration.ZERO, CHECK_PERIOD, this::check);
  }

  /** Creates the keyspace and its tables unless they exist, and connects to them. */
  CompletableFuture<Void> create() {
    return CompletableFuture.runAsync(
        () -> {
          withSchema(Schema::createIfAbsent);
          check();
        },
        connecting);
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
    try {
      new Schema(config, connected().session()).raise(level);
    } catch (RuntimeException e) {
      throw failures.of("a change of the tables", e);
    }
  }

  private void check() {
    withSchema(
        schema -> {
          schema.requireTables();
          if (connected == null) {
            publish(
                new Connected(schema.session(), Cql.prepare(schema.session(), config.keyspace())));
          }
        });
  }

  /** Runs on the connecting thread. Throws an {@link ArchiveException}. */
  private void withSchema(Consumer<Schema> step) {
    try {
      CqlSession current = session;
      if (current == null
          || current.getMetadata().getNodes().values().stream()
              .allMatch(node -> node.getOpenConnections() == 0)) {
        current = new SessionFactory(config, commitLog).open();
        replaceSession(current);
      }
      step.accept(new Schema(config, current));
    } catch (RuntimeException e) {
      throw remember(failures.of("a connection", e));
    }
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
    if (!closed) {
      connected = found;
      whyNot = new ArchiveException(config.where() + " is being reconnected; try again");
      outage.over();
      log.atInfo()
          .addKeyValue("contactPoints", config.contacts())
          .addKeyValue("keyspace", config.keyspace())
          .log("connected to the archive");
    }
  }

  private synchronized ArchiveException remember(ArchiveException failure) {
    if (!closed) {
      whyNot = failure;
    }
    return failure;
  }

  /** Requests in progress may still complete; later ones fail. */
  @Override
  public void close() {
    CqlSession last;
    synchronized (this) {
      closed = true;
      last = session;
      whyNot = new ArchiveException("the archive is closed");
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
