package org.raftbroker.client;

import java.time.Duration;

/** The time limits of calls, as {@link BrokerClient.Builder} explains them to users. */
record Times(Duration timeout, Duration retryFor, Duration attemptTimeout) {
  Times withRetryFor(Duration other) {
    return new Times(timeout, other, attemptTimeout);
  }

  Times withAttemptTimeout(Duration other) {
    return new Times(timeout, retryFor, other);
  }

  Times resumingFor(Duration resumeFor) {
    return new Times(resumeFor, resumeFor, attemptTimeout);
  }
}
