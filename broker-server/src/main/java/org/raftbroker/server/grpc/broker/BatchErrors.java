package org.raftbroker.server.grpc.broker;

import java.util.HashMap;
import java.util.Map;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.server.grpc.call.ErrorStatus;

/**
 * Converts the per-element errors of a batch request. To bound the response size, only the first
 * errors include details; later errors share one status per reason. Not thread-safe.
 */
public final class BatchErrors {
  /**
   * Maximum number of detailed errors per request. The client libraries never send more elements in
   * a frame, so they always get details.
   */
  public static final int MAX_DETAILED = 1000;

  /** Estimated size of an error, including its message and details. */
  private static final long ERROR_BYTES = 1024;

  private final Map<Reason, ErrorStatus> brief = new HashMap<>();
  // One cause can reject many elements; see PublishFence.
  private final Map<BrokerException, ErrorStatus> detailed = new HashMap<>();
  private int count;

  ErrorStatus add(BrokerException cause) {
    return ++count <= MAX_DETAILED
        ? detailed.computeIfAbsent(cause, ErrorStatus::of)
        : brief.computeIfAbsent(
            cause.reason(),
            reason ->
                ErrorStatus.of(
                    new BrokerException(
                        reason, "details are omitted after " + MAX_DETAILED + " errors")));
  }

  int count() {
    return count;
  }

  long heapBytes() {
    return Math.min(count, MAX_DETAILED) * ERROR_BYTES;
  }
}
