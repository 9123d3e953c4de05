package org.raftbroker.client;

import java.time.Duration;

/** The call timeouts, which are documented in {@link BrokerClient.Builder}. */
record Timeouts(Duration timeout, Duration retryFor, Duration attemptTimeout) {
  Timeouts withRetryFor(Duration other) {
    return new Timeouts(timeout, other, attemptTimeout);
  }

  Timeouts withAttemptTimeout(Duration other) {
    return new Timeouts(timeout, retryFor, other);
  }

  Timeouts resumingFor(Duration resumeFor) {
    return new Timeouts(resumeFor, resumeFor, attemptTimeout);
  }

  Timeouts extendedBy(Duration wait) {
    return new Timeouts(
        timeout.plus(wait), retryFor.isZero() ? retryFor : retryFor.plus(wait), attemptTimeout);
  }
}
