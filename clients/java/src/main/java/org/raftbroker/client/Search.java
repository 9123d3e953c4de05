package org.raftbroker.client;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One call's search for a node that answers: how long the current node may take, and whether to try
 * again after a failure. Its time starts when it is created. Not thread-safe.
 */
final class Search {
  /** A shorter attempt would rarely succeed. */
  private static final Duration SHORTEST_ATTEMPT = Duration.ofSeconds(1);

  private final Times times;
  private final Rounds rounds;
  private final long startNanos = System.nanoTime();
  private @Nullable BrokerClientException telling;

  Search(Nodes nodes, Times times) {
    this.times = times;
    this.rounds = new Rounds(nodes);
  }

  /** Returns what is left of the timeout; never negative. */
  Duration left() {
    Duration left = times.timeout().minus(elapsed());
    return left.isNegative() ? Duration.ZERO : left;
  }

  /** Returns how long the current node may take, so that the others get their share. */
  Duration share(int requestBytes) {
    Duration fair = left().dividedBy(rounds.unasked());
    Duration wanted =
        Collections.max(List.of(fair, SHORTEST_ATTEMPT)).plus(Rounds.transfer(requestBytes));
    Duration allowed = rounds.allowance(times.attemptTimeout(), requestBytes);
    return Collections.min(List.of(wanted, allowed, left()));
  }

  /**
   * Selects the next node. Returns how long to wait before. If the timeout or the time for retries
   * is over, throws the most informative failure so far.
   */
  Duration next(BrokerClientException failure) {
    // A refusal by a node is more informative than a missing answer.
    BrokerClientException most =
        telling == null || telling.reason().isEmpty() || !failure.reason().isEmpty()
            ? failure
            : telling;
    telling = most;
    Duration wait = rounds.next(failure);
    Duration bound =
        wait.isZero()
            ? times.timeout()
            : Collections.min(List.of(times.retryFor(), times.timeout()));
    if (elapsed().plus(wait).compareTo(bound) >= 0 || (!wait.isZero() && rounds.isHopeless())) {
      throw most;
    }
    return wait;
  }

  private Duration elapsed() {
    return Duration.ofNanos(System.nanoTime() - startNanos);
  }
}
