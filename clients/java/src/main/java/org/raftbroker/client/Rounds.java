package org.raftbroker.client;

import io.grpc.Status.Code;
import java.time.Duration;

/**
 * Decides at which node a failed call is repeated, and when. A round tries each node once, without
 * a pause. After a round in which all nodes failed, there is a pause: 50 ms, then twice as long
 * each time, up to 1 s, so that starting nodes are not overloaded. Not thread-safe.
 */
final class Rounds {
  private static final long FIRST_PAUSE_MILLIS = 50;
  private static final long LONGEST_PAUSE_MILLIS = 1000;

  /** 2 Mbit/s. On a slower link, a large message needs several attempts. */
  private static final long SLOW_BYTES_PER_SECOND = 256 * 1024;

  private static final int MAX_DOUBLINGS = 10;

  private final Nodes nodes;
  private int failed;
  private int timeouts;
  private long pauseMillis = FIRST_PAUSE_MILLIS;

  Rounds(Nodes nodes) {
    this.nodes = nodes;
  }

  /** Returns how many nodes this round has not tried yet, including the current one; at least 1. */
  int unasked() {
    return Math.max(1, nodes.count() - failed);
  }

  /**
   * Returns how long a node may take to answer a request of this size. A slow link looks like a
   * silent node, so the time doubles with each attempt that was too short.
   */
  Duration allowance(Duration attemptTimeout, int requestBytes) {
    return attemptTimeout
        .plus(transfer(requestBytes))
        .multipliedBy(1L << Math.min(timeouts, MAX_DOUBLINGS));
  }

  /** Returns how long a slow link needs for so many bytes. */
  static Duration transfer(int bytes) {
    return Duration.ofMillis(1000L * bytes / SLOW_BYTES_PER_SECOND);
  }

  /** Selects the next node. Returns how long to wait; zero if this round has not tried it yet. */
  Duration next(BrokerClientException failure) {
    // A node that asks for a pause is healthy, so the call stays there.
    if (!failure.wantsPause()) {
      nodes.failed(failure.node());
      timeouts += failure.code() == Code.DEADLINE_EXCEEDED ? 1 : 0;
      if (++failed < nodes.count()) {
        return Duration.ZERO;
      }
      failed = 0;
      nodes.reconnect();
    }
    return pause(failure.retryAfter().orElse(Duration.ZERO));
  }

  /** Returns, after a round, whether the addresses are probably wrong: no node was ever found. */
  boolean isHopeless() {
    return !nodes.haveAnswered() && timeouts == 0;
  }

  /** Starts over after a success. */
  void reset() {
    failed = 0;
    timeouts = 0;
    pauseMillis = FIRST_PAUSE_MILLIS;
  }

  private Duration pause(Duration atLeast) {
    Duration pause = Duration.ofMillis(pauseMillis);
    pauseMillis = Math.min(2 * pauseMillis, LONGEST_PAUSE_MILLIS);
    return pause.compareTo(atLeast) < 0 ? atLeast : pause;
  }
}
