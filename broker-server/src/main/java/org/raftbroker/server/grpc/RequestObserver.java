package org.raftbroker.server.grpc;

import io.grpc.Status;

/** Observes requests for metrics. Called on any thread; must not block. */
public interface RequestObserver {
  /** Messages were acknowledged, {@code nanos} after they arrived. */
  void onPublished(int messages, long bodyBytes, long nanos);

  /** A fetch was answered with a message. */
  void onFetched(long frameBytes, long nanos);

  /** Messages were handed to the transport of a worker. */
  void onDelivered(int messages, long frameBytes);

  /** A call, or one message of a batch or stream, failed; {@code reason} is empty if unknown. */
  void onError(String method, Status.Code code, String reason);
}
