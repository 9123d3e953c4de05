package org.raftbroker.client;

import java.time.Duration;

/** The call timeouts, which are documented in {@link BrokerClient.Builder}. */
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
