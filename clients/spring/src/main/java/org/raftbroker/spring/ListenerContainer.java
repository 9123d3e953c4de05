package org.raftbroker.spring;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClientException;
import org.springframework.core.log.LogAccessor;

/**
 * Runs one worker or subscription on its own thread, and retries the first connection until a node
 * is available. Thread-safe.
 */
final class ListenerContainer {
  private static final LogAccessor log = new LogAccessor(ListenerContainer.class);
  private static final Duration RETRY_DELAY = Duration.ofSeconds(1);

  /** How long startup waits for the first attempt, which detects configuration errors. */
  private static final Duration STARTUP_WAIT = Duration.ofSeconds(10);

  /** A connected listener, whose loop ends after {@code drain} was called. */
  record Session(Loop loop, Runnable drain) {}

  interface Loop {
    void run() throws InterruptedException;
  }

  final String name;
  private final Callable<Session> connector;
  private final Runnable onFailure;
  private final Thread thread;
  private final CompletableFuture<Boolean> startup = new CompletableFuture<>();
  private volatile @Nullable Session session;
  private volatile @Nullable Throwable failure;
  private volatile boolean isStopping;

  ListenerContainer(String name, Callable<Session> connector, Runnable onFailure) {
    this.name = name;
    this.connector = connector;
    this.onFailure = onFailure;
    this.thread = new Thread(this::run, "raftbroker-listener-" + name);
  }

  /** Returns a future that fails if the first attempt is promptly and permanently rejected. */
  CompletableFuture<?> start() {
    thread.setDaemon(false); // keeps an application without a web server alive
    thread.start();
    return startup.completeOnTimeout(false, STARTUP_WAIT.toMillis(), TimeUnit.MILLISECONDS);
  }

  private void run() {
    try {
      Session connected = connect();
      synchronized (this) {
        session = connected;
        if (Thread.interrupted() || isStopping) {
          connected.drain.run();
        }
      }
      log.info("the listener of " + name + " has connected");
      startup.complete(true);
      connected.loop.run();
    } catch (Exception | Error e) {
      if (isStopping && session == null) {
        return;
      }
      failure = e;
      log.error("the listener of " + name + " has stopped: " + e);
      if (!startup.completeExceptionally(e) && !isStopping) {
        onFailure.run();
      }
    }
  }

  private Session connect() throws Exception {
    for (boolean isFirst = true; ; isFirst = false) {
      try {
        return connector.call();
      } catch (BrokerClientException e) {
        if (!e.isOutage() && e.retryAfter().isEmpty()) {
          throw e;
        }
        if (isFirst) {
          log.warn("the listener of %s is waiting for raftbroker.addresses: %s".formatted(name, e));
        }
        startup.complete(false);
        Thread.sleep(RETRY_DELAY.toMillis()); // avoids a busy loop during an outage
      }
    }
  }

  boolean isConnecting() {
    return session == null;
  }

  @Nullable Throwable failure() {
    return failure;
  }

  synchronized void drain() {
    isStopping = true;
    if (session == null) {
      thread.interrupt();
    } else {
      session.drain.run();
    }
  }

  void awaitEnd(long deadlineNanos) throws InterruptedException {
    TimeUnit.NANOSECONDS.timedJoin(thread, deadlineNanos - System.nanoTime());
    if (thread.isAlive()) {
      log.error("the listener of " + name + " is still running after raftbroker.drain-timeout");
    }
  }
}
