package org.raftbroker.systemtests.support;

import com.google.protobuf.Any;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.protobuf.StatusProto;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The error of a failed call, as a client sees it.
 *
 * @param reason the reason in the {@code google.rpc.ErrorInfo}; empty if there is none
 * @param hasRetryInfo whether {@code google.rpc.RetryInfo} is among the details
 */
public record Rejection(Status.Code code, String reason, String message, boolean hasRetryInfo) {

  /** Makes a call that must fail, and returns its error. */
  public static Rejection of(Supplier<?> call) {
    Object response;
    try {
      response = call.get();
    } catch (StatusRuntimeException e) {
      return of(StatusProto.fromThrowable(e), e.getStatus());
    }
    throw new AssertionError("expected a refusal, got " + response);
  }

  /**
   * Converts a status.
   *
   * @param details the error details from the trailers or from a per-message result
   */
  public static Rejection of(com.google.rpc.@Nullable Status details, Status plain) {
    String reason = "";

    boolean hasRetryInfo = false;
    if (details != null) {
      for (Any detail : details.getDetailsList()) {

        hasRetryInfo |= detail.is(RetryInfo.class);
        if (detail.is(ErrorInfo.class)) {
          reason = reason(detail);
        }
      }
    }
    return new Rejection(
        plain.getCode(), reason, String.valueOf(plain.getDescription()), hasRetryInfo);
  }

  private static String reason(Any detail) {
    try {
      return detail.unpack(ErrorInfo.class).getReason();
    } catch (InvalidProtocolBufferException e) {
      throw new AssertionError("invalid ErrorInfo", e);
    }
  }

  @Override
  public String toString() {
    return code + (reason.isEmpty() ? "" : "/" + reason) + ": " + message;
  }
}
