package org.raftbroker.systemtests.runner;

import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.concurrent.Callable;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionFactory;

/** Bounded waits. A condition that is not met in time throws, which fails the run. */
final class Wait {
  /** The timeout of each wait. Generous, because a dozen processes may share two CPUs. */
  static final Duration WAIT_LIMIT = Duration.ofMinutes(3);

  private static final Duration POLL = Duration.ofMillis(250);

  private Wait() {}

  static void until(String what, Callable<Boolean> condition) {
    until(what, WAIT_LIMIT, condition);
  }

  static void until(String what, Duration bound, Callable<Boolean> condition) {
    await(what, bound).until(condition);
  }

  /** Waits for a condition that calls a node. A failed call means that it is not met yet. */
  static void untilNodeReports(String what, Callable<Boolean> condition) {
    await(what, WAIT_LIMIT)
        .ignoreExceptionsInstanceOf(StatusRuntimeException.class)
        .until(condition);
  }

  private static ConditionFactory await(String what, Duration bound) {
    // Stop Awaitility from replacing the JVM's uncaught exception handler from several threads.
    return Awaitility.await(what)
        .dontCatchUncaughtExceptions()
        .atMost(bound)
        .pollDelay(Duration.ZERO)
        .pollInterval(POLL);
  }
}
