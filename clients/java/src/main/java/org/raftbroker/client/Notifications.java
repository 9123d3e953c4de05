package org.raftbroker.client;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Delivers events to an observer or listener in order, on a dedicated thread, so that the receiver
 * cannot block the client. Events are dropped if the receiver falls too far behind. Thread-safe.
 */
final class Notifications {
  private static final int MAX_WAITING = 100_000;
  private static final long IDLE_SECONDS = 10;

  private final String receiver;
  private final Executor thread;
  private final AtomicBoolean dropped = new AtomicBoolean();

  /**
   * Creates the queue without starting a thread. {@code receiver} is the name used in log messages.
   */
  Notifications(String receiver) {
    this.receiver = receiver;
    this.thread =
        new ThreadPoolExecutor(
            0,
            1,
            IDLE_SECONDS,
            TimeUnit.SECONDS,
            new LinkedBlockingQueue<>(MAX_WAITING),
            new Daemons(receiver),
            (task, full) -> drop());
  }

  /** Queues a call to the receiver. Exceptions from the call are logged. */
  void post(Runnable call) {
    thread.execute(() -> {
      try {
        call.run();
      } catch (RuntimeException e) {
        log().log(Level.ERROR, "the " + receiver + " failed", e);
      }
    });
  }

  /** Waits until the calls posted so far have completed, but no longer than {@code bound}. */
  void flush(Duration bound) throws InterruptedException {
    CountDownLatch reached = new CountDownLatch(1);
    post(reached::countDown);
    if (!reached.await(bound.toNanos(), TimeUnit.NANOSECONDS)) {
      log().log(Level.WARNING, "the " + receiver + " has not returned for " + bound);
    }
  }

  private void drop() {
    if (!dropped.getAndSet(true)) {
      log().log(Level.WARNING, "the " + receiver + " is too slow; events are being dropped");
    }
  }

  private static System.Logger log() {
    return System.getLogger(BrokerClient.class.getName());
  }
}
