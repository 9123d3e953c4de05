package org.raftbroker.client;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The channel to one address. The address may resolve to several nodes or point to a proxy, so
 * reconnecting may reach a healthy node. Thread-safe.
 */
final class Connection extends Channel {
  private static final System.Logger LOG = System.getLogger(BrokerClient.class.getName());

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

  private final @Nullable Callable<ManagedChannel> reload;
  private volatile ManagedChannel channel;
  private volatile long loadedNanos = System.nanoTime();

  // Guarded by this.
  private final List<ManagedChannel> replaced = new ArrayList<>();
  private boolean isClosed;
  private long renewedNanos = System.nanoTime() - SHORTEST_LIFE.toNanos();

  /**
   * Wraps a channel. {@code reload} creates its replacement with the current certificates, if they
   * can change.
   */
  Connection(ManagedChannel channel, @Nullable Callable<ManagedChannel> reload) {
    this.channel = channel;
    this.reload = reload;
  }

  @Override
  public <Q, A> ClientCall<Q, A> newCall(MethodDescriptor<Q, A> method, CallOptions options) {
    return current().newCall(method, options);
  }

  @Override
  public String authority() {
    return channel.authority();
  }

  /** Returns the channel, which has the current certificates if it is about to connect. */
  ManagedChannel current() {
    if (reload != null
        && channel.getState(false) == ConnectivityState.IDLE
        && System.nanoTime() - loadedNanos >= SHORTEST_LIFE.toNanos()) {
      reload();
    }
    return channel;
  }

  /** Cancels all calls. */
  void close() {
    List<ManagedChannel> all;
    synchronized (this) {
      isClosed = true;
      all = List.copyOf(replaced);
    }
    all.forEach(ManagedChannel::shutdownNow);
    channel.shutdownNow();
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
    if (handshakesLeft == MAX_HANDSHAKES) {
      reload();
    }
    if (handshakesLeft > 1) {
      afterShortestLife(
          () -> {
            if (channel.getState(false) == ConnectivityState.CONNECTING) {
              renew(handshakesLeft - 1);
            }
          });
    }
  }

  /**
   * Replaces the channel if its certificates can change. A new key manager would not suffice,
   * because a resumed TLS session keeps its certificate.
   */
  void reload() {
    if (reload == null) {
      return;
    }
    loadedNanos = System.nanoTime();
    ManagedChannel retired;
    try {
      retired = exchange(reload.call());
    } catch (Exception e) {
      LOG.log(
          System.Logger.Level.WARNING,
          "cannot reload the TLS credentials; keeping the previous credentials: {0}",
          e.toString());
      return;
    }
    // A call may have been created on it, but not started yet.
    afterShortestLife(retired::shutdown);
  }

  /** Makes a channel the current one, and returns the channel that gets no new calls. */
  private synchronized ManagedChannel exchange(ManagedChannel next) {
    if (isClosed) {
      return next;
    }
    ManagedChannel previous = channel;
    replaced.removeIf(ManagedChannel::isTerminated);
    replaced.add(previous);
    channel = next;
    return previous;
  }

  private static void afterShortestLife(Runnable task) {
    CompletableFuture.delayedExecutor(SHORTEST_LIFE.toNanos(), TimeUnit.NANOSECONDS, Runnable::run)
        .execute(task);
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
