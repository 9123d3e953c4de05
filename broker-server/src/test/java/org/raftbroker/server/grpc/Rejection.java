package org.raftbroker.server.grpc;

import com.google.protobuf.Any;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.rpc.BadRequest;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.grpc.Status;
import io.grpc.Status.Code;
import io.grpc.protobuf.StatusProto;
import java.util.Map;
import org.assertj.core.api.Assertions;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.jspecify.annotations.Nullable;

/**
 * An error as a client sees it.
 *
 * @param field the field of the first violation in BadRequest; null if there is none
 * @param retryMillis the retry delay, or null if there is no RetryInfo
 */
public record Rejection(
    Code code,
    String message,
    @Nullable ErrorInfo info,
    @Nullable String field,
    @Nullable Integer retryMillis) {

  public static Rejection of(ThrowingCallable call) {
    return of(Assertions.catchThrowable(call));
  }

  public static Rejection of(@Nullable Throwable failure) {
    if (failure == null) {
      throw new AssertionError("nothing was refused");
    }
    com.google.rpc.Status details = StatusProto.fromThrowable(failure);
    if (details != null) {
      return of(details);
    }
    Status status = Status.fromThrowable(failure);
    return new Rejection(
        status.getCode(), String.valueOf(status.getDescription()), null, null, null);
  }

  public static Rejection of(com.google.rpc.Status status) {
    BadRequest bad = detail(status, BadRequest.class);
    RetryInfo retry = detail(status, RetryInfo.class);
    return new Rejection(
        Status.fromCodeValue(status.getCode()).getCode(),
        status.getMessage(),
        detail(status, ErrorInfo.class),
        bad == null ? null : bad.getFieldViolations(0).getField(),
        retry == null
            ? null
            : (int)
                (retry.getRetryDelay().getSeconds() * 1000
                    + retry.getRetryDelay().getNanos() / 1_000_000));
  }

  public String reason() {
    return info == null ? "" : info.getReason();
  }

  public String domain() {
    return info == null ? "" : info.getDomain();
  }

  public Map<String, String> metadata() {
    return info == null ? Map.of() : info.getMetadataMap();
  }

  private static <T extends Message> @Nullable T detail(
      com.google.rpc.Status status, Class<T> type) {
    for (Any any : status.getDetailsList()) {
      if (any.is(type)) {
        try {
          return any.unpack(type);
        } catch (InvalidProtocolBufferException e) {
          throw new IllegalStateException(e);
        }
      }
    }
    return null;
  }
}
