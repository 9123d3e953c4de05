package org.raftbroker.client;

import io.grpc.Status.Code;
import java.time.Duration;

/**
 * Chooses the node and the delay for retrying a failed call. A round tries each node once, without
 * delay. If all nodes fail, exponential backoff from 50 ms to 1 s applies between rounds, to avoid
 * overloading nodes that are starting. Not thread-safe.
 */
final class RetryRounds {
  private static final long FIRST_PAUSE_MILLIS = 50;
  private static final long MAX_PAUSE_MILLIS = 1000;

  /**
   * The assumed minimum bandwidth, 2 Mbit/s. On a slower link, a large message needs several
   * attempts.
   */
  private static final long SLOW_BYTES_PER_SECOND = 256 * 1024;

  private static final int MAX_DOUBLINGS = 10;

  private final Nodes nodes;
  private int failed;
  private int timeouts;
  private int denials;
  private boolean awaitsToken;
  private long pauseMillis = FIRST_PAUSE_MILLIS;

  RetryRounds(Nodes nodes) {
    this.nodes = nodes;
  }

  /**
   * Returns the number of nodes left to try in this round, including the current node; at least 1.
   */
  int untried() {
    return Math.max(1, nodes.count() - failed);
  }

  /**
   * Returns the attempt timeout for a request of the given size. A slow link is indistinguishable
   * from an unresponsive node, so the timeout doubles each time it expires.
   */
  Duration allowance(Duration attemptTimeout, int requestBytes) {
    return attemptTimeout
        .plus(transfer(requestBytes))
        .multipliedBy(1L << Math.min(timeouts, MAX_DOUBLINGS));
  }

  /** Returns the time needed to transfer {@code bytes} over a slow link. */
  static Duration transfer(int bytes) {
    return Duration.ofMillis(1000L * bytes / SLOW_BYTES_PER_SECOND);
  }

  /**
   * Selects the next node and returns the retry delay, which is zero if that node has not been
   * tried in this round.
   */
  Duration next(BrokerClientException failure) {
    awaitsToken = failure.isTokenFailure();
    if (mayReauthenticate(failure)) {
      denials++;
      nodes.failed(failure.node()); // a new certificate needs a new connection
      return Duration.ZERO;
    }
    // A node that requests a backoff is healthy, so retry on the same node.
    if (!failure.wantsPause() && !awaitsToken) {
      nodes.failed(failure.node());
      timeouts += failure.code() == Code.DEADLINE_EXCEEDED ? 1 : 0;
      if (++failed < nodes.count()) {
        return Duration.ZERO;
      }
      failed = 0;
    }
    return pause(failure.retryAfter().orElse(Duration.ZERO));
  }

  /**
   * Returns whether the addresses are probably wrong because no node has ever been reached. Called
   * after a round.
   */
  boolean shouldFailFast() {
    return !nodes.haveResponded() && timeouts == 0 && !awaitsToken;
  }

  /** Returns whether the call is known to have had no effect and may succeed if retried. */
  boolean isSafeToRetry(BrokerClientException failure) {
    return failure.wantsPause() || failure.neverSent() || mayReauthenticate(failure);
  }

  /**
   * A rejected credential is retried once per connection, because it may have been replaced since
   * it was read.
   */
  private boolean mayReauthenticate(BrokerClientException failure) {
    return failure.code() == Code.UNAUTHENTICATED && denials < nodes.count();
  }

  /** Resets the retry state after a successful call. */
  void reset() {
    denials = 0;
    failed = 0;
    timeouts = 0;
    pauseMillis = FIRST_PAUSE_MILLIS;
  }

  private Duration pause(Duration atLeast) {
    Duration pause = Duration.ofMillis(pauseMillis);
    pauseMillis = Math.min(2 * pauseMillis, MAX_PAUSE_MILLIS);
    return pause.compareTo(atLeast) < 0 ? atLeast : pause;
  }
}
