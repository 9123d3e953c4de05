package org.raftbroker.client;

/**
 * For which group a {@link Worker} works, and how.
 *
 * @param concurrency how many handlers may run at once: 1 to 10,000
 * @param shutdownHook whether the worker drains when the JVM shuts down, such as after SIGTERM
 */
public record WorkerOptions(
    String group, int concurrency, boolean shutdownHook, WorkerListener listener) {
  /** Refuses a concurrency below 1 with {@link IllegalArgumentException}. */
  public WorkerOptions {
    if (concurrency < 1) {
      throw new IllegalArgumentException("concurrency is " + concurrency + "; the minimum is 1");
    }
  }

  /** Returns options for one handler at a time, with a shutdown hook. */
  public static WorkerOptions of(String group) {
    return new WorkerOptions(group, 1, true, new WorkerListener() {});
  }

  /** Returns a copy with another concurrency. */
  public WorkerOptions withConcurrency(int other) {
    return new WorkerOptions(group, other, shutdownHook, listener);
  }

  /** Returns a copy without a shutdown hook, for a program that closes the worker itself. */
  public WorkerOptions withoutShutdownHook() {
    return new WorkerOptions(group, concurrency, false, listener);
  }

  /** Returns a copy with this listener. */
  public WorkerOptions listenedToBy(WorkerListener other) {
    return new WorkerOptions(group, concurrency, shutdownHook, other);
  }
}
