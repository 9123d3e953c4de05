package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.CqlIdentifier;
import com.datastax.oss.driver.api.core.cql.AsyncResultSet;
import com.datastax.oss.driver.api.core.cql.BoundStatement;
import com.datastax.oss.driver.api.core.cql.Statement;
import com.datastax.oss.driver.api.core.metadata.Node;
import com.datastax.oss.driver.api.core.metadata.TokenMap;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.cassandra.Connection.Connected;
import org.raftbroker.time.FairLimiter;

/**
 * Sends statements with bounded concurrency, and queues the rest. Thread-safe and non-blocking.
 * Futures complete on the driver's thread, or on the caller's thread if the result is immediately
 * available.
 */
final class Requests {
  /** Maximum number of in-flight requests. More would only queue up in Cassandra. */
  private static final int MAX_IN_FLIGHT = 128;

  /** Maximum number of queued requests. A longer queue means that Cassandra cannot catch up. */
  private static final int MAX_WAITING = 65_536;

  private final CassandraConfig config;
  private final Connection connection;
  private final DriverFailure failures;
  private final Outage outage;
  private final FairLimiter responseBytes;

  private final Queue<Request> waiting = new LinkedBlockingQueue<>(MAX_WAITING);
  private final AtomicInteger inProgress = new AtomicInteger();

  // The number of sendWaiting() calls since a thread started sending, or 0 if no thread is sending.
  private final AtomicInteger sendCalls = new AtomicInteger();

  Requests(
      CassandraConfig config,
      Connection connection,
      DriverFailure failures,
      Outage outage,
      long readBytes) {
    this.responseBytes = FairLimiter.perKey(readBytes);
    this.config = config;
    this.connection = connection;
    this.failures = failures;
    this.outage = outage;
  }

  /**
   * Returns whether the keyspace is at feature level 3 or higher, where a subject's first bucket
   * has no index rows.
   */
  boolean omitsFirstBuckets() {
    return !LegacyFormat.INDEXED_FIRST_BUCKETS.appliesAt(level());
  }

  /** Returns the keyspace's feature level at the last check, or 0 without a connection. */
  int level() {
    return connection.version();
  }

  /** Returns whether rows may have {@link MessageColumns}, and if so, updates {@link #level}. */
  CompletableFuture<Boolean> detectMessageColumns() {
    if (!LegacyFormat.OPAQUE_FRAMES.appliesAt(level())) {
      return CompletableFuture.completedFuture(true);
    }
    return connection
        .administer(Schema::mayHaveMessageColumns)
        .thenCompose(found ->
            found
                ? connection.refresh().thenApply(done -> true)
                : CompletableFuture.completedFuture(false));
  }

  /** Returns the nodes that store a statement's partition; empty if they are unknown. */
  Set<Node> replicas(Cql statement, Object... values) {
    Connected connected = connection.connected();
    BoundStatement bound = connected.bind(statement, values);
    CqlIdentifier keyspace = bound.getRoutingKeyspace();
    ByteBuffer key = bound.getRoutingKey();
    Optional<TokenMap> tokens = connected.session().getMetadata().getTokenMap();
    return keyspace == null || key == null || tokens.isEmpty()
        ? Set.of()
        : tokens.get().getReplicas(keyspace, key);
  }

  /**
   * Sends one statement.
   *
   * @param what a description of the request for error messages, such as {@code a read of
   *     messages}. It must not name a subject, because {@code /readyz} shows failures without
   *     authentication
   * @return a future that fails only with {@link ArchiveException}, and completes within the
   *     request timeout, including the wait in the queue
   */
  CompletableFuture<AsyncResultSet> send(String what, Cql statement, Object... values) {
    return send(what, System.nanoTime(), connected -> connected.bind(statement, values));
  }

  /**
   * Sends a statement once there is memory for a response of the given size. A single inline row
   * needs none, because the in-flight limit bounds such responses.
   */
  CompletableFuture<AsyncResultSet> read(String what, long bytes, Cql statement, Object... values) {
    long sinceNanos = System.nanoTime();
    FairLimiter.Permit memory = responseBytes.permit("", bytes);
    CompletableFuture<Void> granted = new CompletableFuture<>();
    // Continue on another thread, because a series of immediate failures would overflow the stack.
    if (memory.acquire(() -> ForkJoinPool.commonPool().execute(() -> granted.complete(null)))) {
      granted.complete(null);
    }
    return granted
        .thenCompose(done -> send(what, sinceNanos, connected -> connected.bind(statement, values)))
        .whenComplete((rows, failure) -> memory.release());
  }

  private CompletableFuture<AsyncResultSet> send(
      String what, long sinceNanos, Function<Connected, Statement<?>> statement) {
    Request request;
    try {
      Connected connected = connection.connected();
      request =
          new Request(
              what, connected, statement.apply(connected), sinceNanos, new CompletableFuture<>());
    } catch (RuntimeException e) {
      return CompletableFuture.failedFuture(failures.of(what, e));
    }
    if (!waiting.offer(request)) {
      return CompletableFuture.failedFuture(
          new ArchiveException(
              config.where()
                  + " is too slow: "
                  + MAX_WAITING
                  + " requests are queued; try again later"));
    }
    sendWaiting();
    return request.response;
  }

  /**
   * Sends one statement per item, using at most half of the in-flight limit so that other callers
   * are not starved. Stops at the first failure, and ignores the requests that are still in flight.
   */
  <T> CompletableFuture<Void> sendAll(
      String what, List<T> items, BiFunction<Connected, T, Statement<?>> statement) {
    if (items.isEmpty()) {
      return CompletableFuture.completedFuture(null);
    }
    Many<T> many = new Many<>(what, items, statement);
    int lanes = Math.min(items.size(), MAX_IN_FLIGHT / 2);
    for (int lane = 0; lane < lanes; lane++) {
      many.sendNext();
    }
    return many.done;
  }

  /**
   * Sends the waiting requests. Only one thread sends at a time, including the requests queued by
   * other threads. Otherwise an immediate result, such as a failure, would send the next request
   * recursively, until the stack overflows.
   */
  private void sendWaiting() {
    if (sendCalls.getAndIncrement() != 0) {
      return;
    }
    int seen = 1;
    do {
      while (inProgress.get() < MAX_IN_FLIGHT) {
        Request next = waiting.poll();
        if (next == null) {
          break;
        }
        inProgress.incrementAndGet();
        send(next);
      }
      seen = sendCalls.addAndGet(-seen);
    } while (seen != 0);
  }

  private void send(Request request) {
    Duration left = config.requestTimeout().minusNanos(System.nanoTime() - request.sinceNanos);
    if (left.toMillis() < 1) {
      responded(
          request,
          null,
          new ArchiveException(
              String.format(
                  "%s could not start %s within %s ms because earlier requests are still"
                      + " pending; try again later",
                  config.where(), request.what, config.requestTimeout().toMillis())));
      return;
    }
    try {
      request
          .connected
          .session()
          .executeAsync(request.statement.setTimeout(left))
          .whenComplete((rows, failure) -> responded(request, rows, failure));
    } catch (RuntimeException e) {
      responded(request, null, e);
    }
  }

  private void responded(
      Request request, @Nullable AsyncResultSet rows, @Nullable Throwable thrown) {
    inProgress.decrementAndGet();
    // Send the next request before running the caller's callbacks.
    sendWaiting();
    if (thrown == null && rows != null) {
      outage.succeeded();
      request.response.complete(rows);
    } else {
      ArchiveException failure =
          failures.of(
              request.what,
              thrown != null
                  ? thrown
                  : new IllegalStateException("the driver returned no response"));
      outage.failed(failure);
      request.response.completeExceptionally(failure);
    }
  }

  private record Request(
      String what,
      Connected connected,
      Statement<?> statement,
      long sinceNanos,
      CompletableFuture<AsyncResultSet> response) {}

  /**
   * A set of statements that is sent over several concurrent lanes, sequentially within each lane.
   */
  private final class Many<T> {
    private final String what;
    private final List<T> items;
    private final BiFunction<Connected, T, Statement<?>> statement;
    private final AtomicInteger next = new AtomicInteger();
    private final AtomicInteger responded = new AtomicInteger();
    private final CompletableFuture<Void> done = new CompletableFuture<>();

    Many(String what, List<T> items, BiFunction<Connected, T, Statement<?>> statement) {
      this.what = what;
      this.items = items;
      this.statement = statement;
    }

    void sendNext() {
      int index = next.getAndIncrement();
      if (index >= items.size() || done.isDone()) {
        return;
      }
      var _ =
          send(what, System.nanoTime(), connected -> statement.apply(connected, items.get(index)))
              .whenComplete((rows, failure) -> {
                if (failure != null) {
                  done.completeExceptionally(failure);
                } else if (responded.incrementAndGet() == items.size()) {
                  done.complete(null);
                } else {
                  sendNext();
                }
              });
    }
  }
}
