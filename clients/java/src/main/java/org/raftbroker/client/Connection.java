package org.raftbroker.client;

import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * The channel to one address. The address may resolve to several nodes or point to a proxy, so
 * reconnecting may reach a healthy node. Thread-safe.
 */
final class Connection {
  /**
   * Minimum age of a connection before it may be replaced, so that many simultaneous call failures
   * cause only one reconnect.
   */
  private static final Duration SHORTEST_LIFE = Duration.ofSeconds(1);

  /**
   * Maximum number of handshake attempts per reconnect. Stalled handshakes are retried because a
   * frozen node accepts connections but never responds, and gRPC would wait forever.
   */
  private static final int MAX_HANDSHAKES = 4;

  private final ManagedChannel channel;

  // Guarded by this.
  private long renewedNanos = System.nanoTime() - SHORTEST_LIFE.toNanos();

  Connection(ManagedChannel channel) {
    this.channel = channel;
  }

  ManagedChannel channel() {
    return channel;
  }

  /**
   * Makes subsequent calls resolve the host name again and connect to any of its addresses.
   * In-flight calls finish on the old connection.
   */
  void renew() {
    renew(MAX_HANDSHAKES);
  }

  private void renew(int handshakesLeft) {
    if (!isDue()) {
      return;
    }
    channel.enterIdle();
    if (handshakesLeft > 1) {
      CompletableFuture.delayedExecutor(
              SHORTEST_LIFE.toNanos(), TimeUnit.NANOSECONDS, Runnable::run)
          .execute(
              () -> {
                if (channel.getState(false) == ConnectivityState.CONNECTING) {
                  renew(handshakesLeft - 1);
                }
              });
    }
  }

  private synchronized boolean isDue() {
    long now = System.nanoTime();
    boolean due = now - renewedNanos >= SHORTEST_LIFE.toNanos();
    if (due) {
      renewedNanos = now;
    }
    return due;
  }
}
