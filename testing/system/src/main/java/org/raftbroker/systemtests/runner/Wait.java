package org.raftbroker.systemtests.runner;

import java.time.Duration;
import java.util.concurrent.Callable;
import org.awaitility.Awaitility;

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
    // Stop Awaitility from replacing the JVM's uncaught exception handler from several threads.
    Awaitility.await(what)
        .dontCatchUncaughtExceptions()
        .atMost(bound)
        .pollDelay(Duration.ZERO)
        .pollInterval(POLL)
        .until(condition);
  }
}
