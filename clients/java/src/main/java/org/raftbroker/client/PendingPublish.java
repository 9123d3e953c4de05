package org.raftbroker.client;

import java.util.concurrent.CompletableFuture;
import org.raftbroker.proto.PublishRequest;

/**
 * A message that has no answer yet.
 *
 * @param retryUntilNanos until when it is sent again after all nodes have failed
 * @param deadlineNanos until when the publisher waits for an answer
 */
record PendingPublish(
    PublishRequest request, long retryUntilNanos, long deadlineNanos, CompletableFuture<Long> id) {
  PendingPublish(PublishRequest request, long nowNanos, Times times) {
    this(
        request,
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

  boolean isOutOfTime(long nowNanos) {
    return late(nowNanos) || nowNanos - retryUntilNanos >= 0;
  }
}
