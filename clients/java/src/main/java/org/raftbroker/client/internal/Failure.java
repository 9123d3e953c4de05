package org.raftbroker.client.internal;

import io.grpc.Status;
import io.grpc.Status.Code;

/**
 * Why a message or a stream has failed.
 *
 * @param reason empty if no node has named a reason
 * @param retryMillis the delay that the node has asked for, or 0
 * @param cause the error for the caller
 */
public record Failure(Code code, String reason, long retryMillis, RuntimeException cause) {
  /** Returns a failure that the client has detected itself. */
  public static Failure local(Code code, String text) {
    return new Failure(
        code, "", 0, Status.fromCode(code).withDescription(text).asRuntimeException());
  }

  /** Returns whether the outcome is unknown, and another node may succeed. */
  public boolean isOutage() {
    return switch (code) {
      case UNAVAILABLE, DEADLINE_EXCEEDED, CANCELLED, INTERNAL, UNKNOWN -> true;
      default -> false;
    };
  }

  public boolean isTemporary() {
    return isOutage() || (code == Code.RESOURCE_EXHAUSTED && retryMillis > 0);
  }
}
