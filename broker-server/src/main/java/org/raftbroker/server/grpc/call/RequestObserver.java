package org.raftbroker.server.grpc.call;

import io.grpc.Status;
import java.util.List;
import org.raftbroker.message.NewMessage;

/** Observes requests for metrics. Called on any thread; must not block. */
public interface RequestObserver {
  /** Called when messages are acknowledged, {@code nanos} after they arrived. */
  void onPublished(int messages, long bodyBytes, long nanos);

  /** Called when a client's valid messages are submitted to a shard. */
  void onSubmitted(String client, List<NewMessage> messages);

  /** Called when a client's messages exceed a rate limit, and are delayed or rejected. */
  void onThrottled(String client, int messages);

  /** Called when a fetch returns a message. */
  void onFetched(long frameBytes, long nanos);

  /** Called when messages are handed to the transport of a worker. */
  void onDelivered(int messages, long frameBytes);

  /**
   * Called when a call, or one message of a batch or stream, fails; {@code reason} is empty if
   * unknown.
   */
  void onError(String method, Status.Code code, String reason);
}
