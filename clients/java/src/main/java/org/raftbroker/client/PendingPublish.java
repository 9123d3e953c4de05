package org.raftbroker.client;

import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.PublishRequest;

/** A message that is awaiting its result. */
final class PendingPublish {
  final PublishRequest request;
  final long callOrder;
  final Timeouts times;
  final CompletableFuture<Long> id = new CompletableFuture<>();
  private final long startNanos;

  // Confined to the client thread.
  @Nullable BrokerClientException lastRejection;
  int rejections;

  PendingPublish(PublishRequest request, long callOrder, long startNanos, Timeouts times) {
    this.request = request;
    this.callOrder = callOrder;
    this.startNanos = startNanos;
    this.times = times;
  }

  String subject() {
    return request.getSubject();
  }

  int bytes() {
    return request.getSerializedSize();
  }

  boolean isLateAt(long nanos) {
    return nanos - startNanos >= times.timeout().toNanos();
  }

  boolean canRetryAt(long nanos) {
    return !isLateAt(nanos) && nanos - startNanos < times.retryFor().toNanos();
  }
}
