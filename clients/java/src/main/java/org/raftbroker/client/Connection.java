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
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * The channel to one address. The address may resolve to several nodes or point to a proxy, so
 * reconnecting may reach a healthy node. A slow handshake looks like a frozen node, so after a
 * failure, further attempts race with it instead of replacing it (Happy Eyeballs; RFC 8305).
 * Thread-safe.
 */
final class Connection extends Channel {
  /** The minimum time between two attempts, so that many failed calls cause only one reconnect. */
  private static final Duration ATTEMPT_INTERVAL = Duration.ofSeconds(1);

  /** gRPC's usual connect timeout, which its Java library lacks. */
  private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(20);

  private static final int MAX_ATTEMPTS = 5;

  private final Supplier<ManagedChannel> newChannel;
  private final boolean reloadsCredentials;

  // Guarded by this. The last attempt is the current channel; others exist only during a race.
  private final List<Attempt> attempts = new ArrayList<>();
  private final List<ManagedChannel> retired = new ArrayList<>();
  private final List<DeferredCall<?, ?>> waiting = new ArrayList<>();
  private long renewedNanos = System.nanoTime() - ATTEMPT_INTERVAL.toNanos();
  private boolean isRacing;
  private boolean isCheckDue;
  private boolean isClosed;

  private record Attempt(ManagedChannel channel, long beganNanos) {
    boolean is(ConnectivityState state) {
      return channel.getState(false) == state;
    }
  }

  /**
   * @param reloadsCredentials whether a new channel may have other certificates. A new key manager
   *     would not suffice, because a resumed TLS session keeps its certificate
   */
  Connection(Supplier<ManagedChannel> newChannel, boolean reloadsCredentials) {
    this.newChannel = newChannel;
    this.reloadsCredentials = reloadsCredentials;
    attempts.add(new Attempt(newChannel.get(), System.nanoTime()));
  }

  @Override
  public <Q, A> ClientCall<Q, A> newCall(MethodDescriptor<Q, A> method, CallOptions options) {
    DeferredCall<Q, A> deferred;
    synchronized (this) {
      if (!isRacing) {
        return current().newCall(method, options);
      }
      deferred = new DeferredCall<>(method, options, this::current);
      waiting.add(deferred);
    }
    check();
    return deferred;
  }

  @Override
  public synchronized String authority() {
    return newest().channel.authority();
  }

  /** Returns whether a call would be sent at once, and starts connecting if not. */
  boolean isConnected() {
    check();
    return current().getState(true) == ConnectivityState.READY;
  }

  /** Returns the channel, which has the current certificates if it is about to connect. */
  synchronized ManagedChannel current() {
    if (reloadsCredentials
        && !isRacing
        && !isClosed
        && newest().is(ConnectivityState.IDLE)
        && hasPassed(ATTEMPT_INTERVAL, newest().beganNanos)) {
      Attempt idle = newest();
      begin();
      retire(idle);
    }
    return newest().channel;
  }

  /**
   * Makes later calls resolve the host name again, and connect to any of its addresses. Calls in
   * flight finish on the old connection, and a handshake in progress continues.
   */
  synchronized void renew() {
    if (isClosed || isRacing || !hasPassed(ATTEMPT_INTERVAL, renewedNanos)) {
      return;
    }
    Attempt failed = newest();
    begin();
    if (!failed.is(ConnectivityState.CONNECTING)) {
      retire(failed);
    }
    isRacing = true;
  }

  private void check() {
    List<DeferredCall<?, ?>> released = new ArrayList<>();
    synchronized (this) {
      if (!isRacing || race()) {
        released.addAll(waiting);
        waiting.clear();
      }
      waiting.removeIf(call -> call.isOver() && released.add(call));
      if (!waiting.isEmpty() && !isCheckDue) {
        isCheckDue = true;
        // Gradually less often, because most handshakes take a few milliseconds.
        long delayNanos = Math.min(1_000_000 + (System.nanoTime() - renewedNanos) / 10, 50_000_000);
        after(Duration.ofNanos(delayNanos), this::scheduledCheck);
      }
    }
    released.forEach(DeferredCall::release);
  }

  private void scheduledCheck() {
    synchronized (this) {
      isCheckDue = false;
    }
    check();
  }

  /** Returns whether calls can start, because an attempt has succeeded or the newest has failed. */
  private boolean race() {
    Attempt winner =
        attempts.stream().filter(each -> each.is(ConnectivityState.READY)).findFirst().orElse(null);
    if (winner == null
        && hasPassed(ATTEMPT_INTERVAL, renewedNanos)
        && attempts.stream().filter(Connection::maySucceed).count() < MAX_ATTEMPTS) {
      List<Attempt> over = attempts.stream().filter(each -> !maySucceed(each)).toList();
      begin();
      over.forEach(this::retire);
    } else if (winner != null) {
      attempts.stream().filter(each -> !each.equals(winner)).toList().forEach(this::retire);
      renewedNanos = System.nanoTime();
      isRacing = false;
    }
    return winner != null || newest().channel.getState(true) == ConnectivityState.TRANSIENT_FAILURE;
  }

  private static boolean maySucceed(Attempt attempt) {
    return attempt.is(ConnectivityState.CONNECTING)
        && !hasPassed(CONNECT_TIMEOUT, attempt.beganNanos);
  }

  private void begin() {
    attempts.add(new Attempt(newChannel.get(), System.nanoTime()));
    renewedNanos = System.nanoTime();
  }

  private Attempt newest() {
    return attempts.getLast();
  }

  private void retire(Attempt attempt) {
    attempts.remove(attempt);
    retired.removeIf(ManagedChannel::isTerminated);
    retired.add(attempt.channel);
    // A call may have been created on it, but not started yet.
    after(ATTEMPT_INTERVAL, attempt.channel::shutdown);
  }

  /** Cancels all calls. */
  void close() {
    List<ManagedChannel> all;
    synchronized (this) {
      isClosed = true;
      isRacing = false;
      all = new ArrayList<>(retired);
      attempts.forEach(attempt -> all.add(attempt.channel));
    }
    all.forEach(ManagedChannel::shutdownNow);
    check();
  }

  private static boolean hasPassed(Duration duration, long sinceNanos) {
    return System.nanoTime() - sinceNanos >= duration.toNanos();
  }

  private static void after(Duration delay, Runnable task) {
    CompletableFuture.delayedExecutor(delay.toNanos(), TimeUnit.NANOSECONDS, Runnable::run)
        .execute(task);
  }
}
