package org.raftbroker.client;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The failover state of one call. Determines the timeout of each attempt and whether to retry after
 * a failure. The overall timeout starts at construction. Not thread-safe.
 */
final class Failover {
  /** The minimum attempt timeout. A shorter attempt would rarely succeed. */
  private static final Duration SHORTEST_ATTEMPT = Duration.ofSeconds(1);

  private final Timeouts times;
  private final RetryRounds rounds;
  private final long startNanos = System.nanoTime();
  private @Nullable BrokerClientException mostInformativeError;

  Failover(Nodes nodes, Timeouts times) {
    this.times = times;
    this.rounds = new RetryRounds(nodes);
  }

  /** Returns the time remaining until the timeout; never negative. */
  Duration left() {
    Duration left = times.timeout().minus(elapsed());
    return left.isNegative() ? Duration.ZERO : left;
  }

  /**
   * Returns the timeout for the current node, leaving a share of the time for the remaining nodes.
   */
  Duration share(int requestBytes) {
    Duration fair = left().dividedBy(rounds.untried());
    Duration wanted =
        Collections.max(List.of(fair, SHORTEST_ATTEMPT)).plus(RetryRounds.transfer(requestBytes));
    Duration allowed = rounds.allowance(times.attemptTimeout(), requestBytes);
    return Collections.min(List.of(wanted, allowed, left()));
  }

  /**
   * Selects the next node and returns the retry delay. If the timeout or retry period has expired,
   * throws the most informative error so far.
   */
  Duration next(BrokerClientException failure) {
    // Prefer an error returned by a node, which is more informative than a missing response.
    BrokerClientException best =
        mostInformativeError == null
                || mostInformativeError.reason().isEmpty()
                || !failure.reason().isEmpty()
            ? failure
            : mostInformativeError;
    mostInformativeError = best;
    Duration wait = rounds.next(failure);
    Duration bound =
        wait.isZero()
            ? times.timeout()
            : Collections.min(List.of(times.retryFor(), times.timeout()));
    if (elapsed().plus(wait).compareTo(bound) >= 0 || (!wait.isZero() && rounds.shouldFailFast())) {
      throw best;
    }
    return wait;
  }

  /** Returns whether the call is known to have had no effect and may succeed if retried. */
  boolean isSafeToRetry(BrokerClientException failure) {
    return rounds.isSafeToRetry(failure);
  }

  private Duration elapsed() {
    return Duration.ofNanos(System.nanoTime() - startNanos);
  }
}
