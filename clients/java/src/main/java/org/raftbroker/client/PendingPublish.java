package org.raftbroker.client;

import java.util.concurrent.CompletableFuture;
import org.raftbroker.proto.PublishRequest;

/**
 * A message that has no answer yet.
 *
 * @param patientUntilNanos until when it is sent again after all nodes have failed
 * @param deadlineNanos until when the publisher waits for an answer
 */
record PendingPublish(
    PublishRequest request,
    long patientUntilNanos,
    long deadlineNanos,
    CompletableFuture<Long> id) {
  PendingPublish(PublishRequest request, long nowNanos, Times times) {
    this(
        request,
        nowNanos + times.patience().toNanos(),
        nowNanos + times.timeout().toNanos(),
        new CompletableFuture<>());
  }

  int bodyBytes() {
    return request.getBody().size();
  }

  boolean late(long nowNanos) {
    return nowNanos - deadlineNanos >= 0;
  }

  boolean impatient(long nowNanos) {
    return late(nowNanos) || nowNanos - patientUntilNanos >= 0;
  }
}
