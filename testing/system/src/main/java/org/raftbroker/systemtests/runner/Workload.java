package org.raftbroker.systemtests.runner;

import java.io.IOException;
import java.util.Optional;

/** Clients that run throughout all faults and operations, and then verify their observations. */
interface Workload extends AutoCloseable {
  enum Kind {
    /** Unary and streaming publishers, fetchers and ID reservations. */
    PUBLISH,
    /** Adds live, resuming, replaying and slow subscribers to {@link #PUBLISH}. */
    SUBSCRIBE,
    WILDCARDS,
    /** Racing conditional appends, and reads that end. */
    STREAMS,
    QUEUE,
    /** {@link #QUEUE}, with handlers that write to the application's own PostgreSQL. */
    EXACTLY_ONCE,
    RETENTION,
    ORIGINAL;

    /** Starts the clients. Returns empty if they are part of another workload. */
    Optional<Workload> start(Testbed testbed, long seed) throws Exception {
      return switch (this) {
        case PUBLISH -> Optional.of(new PublishWorkload(testbed, seed));
        case SUBSCRIBE -> Optional.empty();
        case WILDCARDS -> Optional.of(new WildcardWorkload(testbed, seed));
        case STREAMS -> Optional.of(new StreamWorkload(testbed));
        case QUEUE, EXACTLY_ONCE ->
            Optional.of(new QueueWorkload(testbed, this == EXACTLY_ONCE, seed));
        case RETENTION -> Optional.of(new RetentionWorkload(testbed, seed));
        case ORIGINAL -> Optional.of(new OriginalClientWorkload(testbed));
      };
    }

    @Override
    public String toString() {
      return Plan.optionValue(this);
    }
  }

  interface WithWorkers extends Workload {
    /** Kills the oldest worker and starts a replacement. */
    void replaceOldestWorker() throws IOException;
  }

  String name();

  /**
   * Returns a count of completed work, which increases unless the workload is stuck. Thread-safe.
   */
  long progress();

  /** Returns whether the workload has no more work, which ends the run. Thread-safe. */
  default boolean isFinished() {
    return false;
  }

  void stop();

  /** Waits for the remaining work, and reports violations. All nodes are running. */
  void verify(Report report) throws Exception;

  @Override
  void close();
}
