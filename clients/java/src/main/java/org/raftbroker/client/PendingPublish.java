package org.raftbroker.client;

import java.util.concurrent.CompletableFuture;
import org.raftbroker.proto.PublishRequest;

/**
 * A message that is awaiting its response.
 *
 * @param sequence the position in the order of the publish calls
 * @param retryUntilNanos the deadline for retries once all nodes have failed
 * @param deadlineNanos the deadline for a response
 */
record PendingPublish(
    PublishRequest request,
    long sequence,
    long retryUntilNanos,
    long deadlineNanos,
    CompletableFuture<Long> id) {
  PendingPublish(PublishRequest request, long sequence, long nowNanos, Timeouts times) {
    this(
        request,
        sequence,
        nowNanos + times.retryFor().toNanos(),
        nowNanos + times.timeout().toNanos(),
        new CompletableFuture<>());
  }

  int bodyBytes() {
    return request.getBody().size();
  }

  boolean late(long nowNanos) {
    return nowNanos - deadlineNanos >= 0;
  }

  boolean isPastDeadline(long nowNanos) {
    return late(nowNanos) || nowNanos - retryUntilNanos >= 0;
  }
}
