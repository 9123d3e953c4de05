package org.raftbroker.client;

import java.time.Duration;

/**
 * For which group a {@link Worker} works, and how.
 *
 * @param concurrency how many handlers may run at once: 1 to 10,000
 * @param handlerTimeout how long a handler may take for a message. After that, it is asked to stop,
 *     and the attempt has failed
 * @param drainTimeout how long running handlers may take after the worker has begun to drain
 * @param shutdownHook whether the worker drains when the JVM shuts down, such as after SIGTERM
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
   * Refuses a concurrency below 1, and a time that is not positive, with {@link
   * IllegalArgumentException}.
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
      throw new IllegalArgumentException(name + " is " + time + "; it must be above 0");
    }
  }

  /** Returns options for one handler at a time, 1 h for it, 30 s to drain and a shutdown hook. */
  public static WorkerOptions of(String group) {
    return new WorkerOptions(
        group, 1, HANDLER_TIMEOUT, DRAIN_TIMEOUT, true, new WorkerListener() {});
  }

  /** Returns a copy with another concurrency. */
  public WorkerOptions withConcurrency(int other) {
    return new WorkerOptions(group, other, handlerTimeout, drainTimeout, shutdownHook, listener);
  }

  /** Returns a copy with another timeout for handlers. */
  public WorkerOptions withHandlerTimeout(Duration other) {
    return new WorkerOptions(group, concurrency, other, drainTimeout, shutdownHook, listener);
  }

  /** Returns a copy with another time to drain. */
  public WorkerOptions withDrainTimeout(Duration other) {
    return new WorkerOptions(group, concurrency, handlerTimeout, other, shutdownHook, listener);
  }

  /** Returns a copy without a shutdown hook, for a program that closes the worker itself. */
  public WorkerOptions withoutShutdownHook() {
    return new WorkerOptions(group, concurrency, handlerTimeout, drainTimeout, false, listener);
  }

  /** Returns a copy with this listener. */
  public WorkerOptions listenedToBy(WorkerListener other) {
    return new WorkerOptions(group, concurrency, handlerTimeout, drainTimeout, shutdownHook, other);
  }
}
