package org.raftbroker.bench;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;

/** Issues calls on schedule, with a limit on the number of calls in flight. */
final class Caller {
  private final Pacer pace;
  private final int window;
  private final long calls;
  private final Call call;
  private final Semaphore free;
  private final CompletableFuture<Void> finished = new CompletableFuture<>();
  private final Thread thread = new Thread(this::run, "bench-caller");
  private volatile boolean stopped;

  /**
   * Starts a call. Implementations must invoke {@link Caller#settled} once when the call completes,
   * on any thread.
   */
  interface Call {
    void begin(Caller caller, long number, long intendedNanos) throws Exception;
  }

  /**
   * Creates a caller that makes {@code calls} calls, numbered from 0, with at most {@code window}
   * in flight.
   */
  Caller(Pacer pace, int window, long calls, Call call) {
    this.pace = pace;
    this.window = window;
    this.calls = calls;
    this.call = call;
    this.free = new Semaphore(window);
    thread.setDaemon(true);
  }

  void start() {
    thread.start();
  }

  /** Stops issuing new calls. */
  void stop() {
    stopped = true;
    LockSupport.unpark(thread);
  }

  /** Returns a future that completes when the last call has completed. */
  CompletableFuture<Void> finished() {
    return finished;
  }

  /** Reports that a call has completed. */
  void settled() {
    free.release();
  }

  /**
   * Stops the callers and waits for their in-flight calls, which time out after {@code timeout}.
   */
  static void stop(List<Caller> callers, Duration timeout, String what) {
    callers.forEach(Caller::stop);
    Waiting.forAll(callers.stream().map(Caller::finished).toList(), timeout.multipliedBy(2), what);
  }

  private void run() {
    try {
      for (long number = 0; number < calls && !stopped; number++) {
        free.acquire();
        awaitTurn();
        call.begin(this, number, pace.take(System.nanoTime()));
      }
      free.acquire(window);
      finished.complete(null);
    } catch (Exception e) {
      finished.completeExceptionally(e);
    }
  }

  private void awaitTurn() {
    for (long wait = pace.untilNext(System.nanoTime());
        wait > 0 && !stopped;
        wait = pace.untilNext(System.nanoTime())) {
      LockSupport.parkNanos(wait);
    }
  }
}
