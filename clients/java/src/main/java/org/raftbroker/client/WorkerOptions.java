package org.raftbroker.client;

import java.time.Duration;

/**
 * The options for a {@link Worker}.
 *
 * @param concurrency the maximum number of concurrent handlers, from 1 to 10,000
 * @param handlerTimeout the maximum processing time per message. When it expires, the handler is
 *     asked to stop and the attempt fails
 * @param drainTimeout how long to wait for running handlers once the worker starts draining
 * @param shutdownHook whether the worker drains on JVM shutdown, for example after SIGTERM
 */
public record WorkerOptions(
    String group,
    int concurrency,
    Duration handlerTimeout,
    Duration drainTimeout,
    boolean shutdownHook,
    WorkerListener listener) {
  private static final Duration HANDLER_TIMEOUT = Duration.ofHours(1);
  private static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(30);

  /**
   * Throws {@link IllegalArgumentException} if the concurrency is below 1 or a timeout is not
   * positive.
   */
  public WorkerOptions {
    if (concurrency < 1) {
      throw new IllegalArgumentException("concurrency is " + concurrency + "; the minimum is 1");
    }
    requirePositive("handlerTimeout", handlerTimeout);
    requirePositive("drainTimeout", drainTimeout);
  }

  private static void requirePositive(String name, Duration time) {
    if (time.isNegative() || time.isZero()) {
      throw new IllegalArgumentException(name + " is " + time + "; it must be positive");
    }
  }

  /**
   * Returns the default options: a concurrency of 1, a 1 h handler timeout, a 30 s drain timeout
   * and a shutdown hook.
   */
  public static WorkerOptions of(String group) {
    return new WorkerOptions(
        group, 1, HANDLER_TIMEOUT, DRAIN_TIMEOUT, true, new WorkerListener() {});
  }

  /** Returns a copy with the given concurrency. */
  public WorkerOptions withConcurrency(int other) {
    return new WorkerOptions(group, other, handlerTimeout, drainTimeout, shutdownHook, listener);
  }

  /** Returns a copy with the given handler timeout. */
  public WorkerOptions withHandlerTimeout(Duration other) {
    return new WorkerOptions(group, concurrency, other, drainTimeout, shutdownHook, listener);
  }

  /** Returns a copy with the given drain timeout. */
  public WorkerOptions withDrainTimeout(Duration other) {
    return new WorkerOptions(group, concurrency, handlerTimeout, other, shutdownHook, listener);
  }

  /** Returns a copy without a shutdown hook, for a program that closes the worker itself. */
  public WorkerOptions withoutShutdownHook() {
    return new WorkerOptions(group, concurrency, handlerTimeout, drainTimeout, false, listener);
  }

  /** Returns a copy with the given listener. */
  public WorkerOptions listenedToBy(WorkerListener other) {
    return new WorkerOptions(group, concurrency, handlerTimeout, drainTimeout, shutdownHook, other);
  }
}
