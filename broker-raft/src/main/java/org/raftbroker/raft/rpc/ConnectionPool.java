package org.raftbroker.raft.rpc;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.SocketTimeoutException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Reuses the connections to one node, and limits concurrent handshakes. If every vote needed a TLS
 * handshake, simultaneous elections in many shards would time out, and their retries would keep the
 * nodes overloaded.
 *
 * <p>Thread-safe; blocks. Idle connections close themselves, so the pool need not be closed.
 */
public final class ConnectionPool {
  /** Handshakes are CPU-bound, so more of them would only delay each other. */
  static final int MAX_HANDSHAKES = Runtime.getRuntime().availableProcessors();

  private static final long MAX_WAIT_SECONDS = 2;

  /** Spans several elections, but is short because a host can fail without closing connections. */
  private static final long IDLE_SECONDS = 10;

  private final String nodeId;
  private final Connector connector;

  // Guarded by "this"; most recently used first.
  private final Deque<Idle> idle = new ArrayDeque<>();
  private int handshakes;

  /** Opens and authenticates a connection. */
  public interface Connector {
    RpcConnection open() throws IOException;
  }

  private record Idle(RpcConnection connection, long sinceNanos) {}

  public ConnectionPool(String nodeId, Connector connector) {
    this.nodeId = nodeId;
    this.connector = connector;
  }

  /** Returns a connection that the caller must close. The node may already have closed it. */
  public RpcConnection take() throws IOException {
    RpcConnection reused = awaitIdleOrHandshake();
    return reused == null ? handshake() : reused;
  }

  /**
   * Makes a {@linkplain RpcConnection#call call}. It must be idempotent, because it is repeated if
   * the node has closed a reused connection.
   */
  public byte[] call(int method, byte[] request, long timeoutMillis) throws IOException {
    long endNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
    Runnable onKeepalive =
        () -> {
          if (System.nanoTime() - endNanos > 0) {
            throw new UncheckedIOException(
                new IOException(nodeId + " did not respond within " + timeoutMillis + " ms"));
          }
        };
    while (true) {
      RpcConnection reused = awaitIdleOrHandshake();
      RpcConnection connection = reused == null ? handshake() : reused;
      try {
        byte[] response = connection.call(method, request, onKeepalive);
        release(connection);
        return response;
      } catch (RpcConnection.RejectedException e) {
        release(connection);
        throw e;
      } catch (IOException e) {
        if (reused == null || e instanceof SocketTimeoutException) {
          throw e;
        }
      } catch (UncheckedIOException e) {
        connection.close(); // the response is still pending
        throw e.getCause();
      }
    }
  }

  /** Returns an idle connection, or null if the caller must now call {@link #handshake}. */
  private synchronized @Nullable RpcConnection awaitIdleOrHandshake() throws IOException {
    long endNanos = System.nanoTime() + TimeUnit.SECONDS.toNanos(MAX_WAIT_SECONDS);
    while (idle.isEmpty() && handshakes == MAX_HANDSHAKES) {
      long leftNanos = endNanos - System.nanoTime();
      if (leftNanos <= 0) {
        throw new IOException("cannot connect to " + nodeId + " within " + MAX_WAIT_SECONDS + " s");
      }
      try {
        TimeUnit.NANOSECONDS.timedWait(this, leftNanos);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new IOException("interrupted while waiting for a connection", e);
      }
    }
    if (idle.isEmpty()) {
      handshakes++;
      return null;
    }
    return idle.pop().connection;
  }

  private RpcConnection handshake() throws IOException {
    try {
      return connector.open();
    } finally {
      synchronized (this) {
        handshakes--;
        notifyAll();
      }
    }
  }

  private synchronized void release(RpcConnection connection) {
    Idle released = new Idle(connection, System.nanoTime());
    idle.push(released);
    notifyAll();
    CompletableFuture.delayedExecutor(IDLE_SECONDS, TimeUnit.SECONDS, Runnable::run)
        .execute(() -> expire(released));
  }

  private synchronized void expire(Idle released) {
    if (idle.remove(released)) {
      released.connection.close();
    }
  }
}
