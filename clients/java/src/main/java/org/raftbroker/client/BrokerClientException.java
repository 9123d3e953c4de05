package org.raftbroker.client;

import com.google.protobuf.Any;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.grpc.Status;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import io.grpc.protobuf.StatusProto;
import java.net.ConnectException;
import java.net.NoRouteToHostException;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import javax.net.ssl.SSLHandshakeException;
import org.jspecify.annotations.Nullable;

/**
 * A failed call: a node refused it, or no node answered in time. {@link #code} and {@link #reason}
 * are defined by the public contract; the message is for people.
 */
public final class BrokerClientException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final Code code;
  private final String reason;
  private final String node;
  private final String description;
  private final transient Optional<Duration> retryAfter;
  private final @Nullable String lastId;

  private BrokerClientException(
      String message,
      Code code,
      String node,
      String description,
      com.google.rpc.@Nullable Status details,
      @Nullable Throwable cause) {
    super(message, cause);
    this.code = code;
    this.node = node;
    this.description = description;
    ErrorInfo info = detail(details, ErrorInfo.class).orElse(ErrorInfo.getDefaultInstance());
    this.reason = info.getReason();
    this.lastId = info.getMetadataMap().get("lastId");
    this.retryAfter =
        detail(details, RetryInfo.class)
            .map(RetryInfo::getRetryDelay)
            .map(delay -> Duration.ofSeconds(delay.getSeconds(), delay.getNanos()));
  }

  /** Converts the failure of a call to {@code node}, such as on {@link BrokerClient#channel}. */
  public static BrokerClientException of(Throwable failure, String node) {
    StatusRuntimeException e =
        failure instanceof StatusRuntimeException known
            ? known
            : Status.fromThrowable(failure).asRuntimeException();
    String description = Objects.requireNonNullElse(e.getStatus().getDescription(), "");
    // A proxy that loses its node resets the stream, which gRPC reports as INTERNAL.
    boolean reset = e.getStatus().getCode() == Code.INTERNAL && description.contains("RST_STREAM");
    return new BrokerClientException(
        node + ": " + e.getMessage(),
        reset ? Code.UNAVAILABLE : e.getStatus().getCode(),
        node,
        description,
        StatusProto.fromThrowable(e),
        e);
  }

  /** Converts the refusal of a single message on a stream. */
  public static BrokerClientException of(com.google.rpc.Status refusal, String node) {
    Code code = Status.fromCodeValue(refusal.getCode()).getCode();
    String message = node + ": " + code + ": " + refusal.getMessage();
    return new BrokerClientException(message, code, node, refusal.getMessage(), refusal, null);
  }

  /** Returns the failure of a call that got no answer in time. */
  static BrokerClientException timeout(String message, String node) {
    return new BrokerClientException(message, Code.DEADLINE_EXCEEDED, node, message, null, null);
  }

  /** Returns the gRPC status code. */
  public Code code() {
    return code;
  }

  /**
   * Returns the reason as listed in {@code docs/reference/errors.md}; empty if no node gave one.
   */
  public String reason() {
    return reason;
  }

  /** Returns the node that refused or failed, as {@code host:port}; empty if none in particular. */
  public String node() {
    return node;
  }

  /** Returns the text of the node or the transport, without code and node; may be empty. */
  public String description() {
    return description;
  }

  /** Returns how long the node wants the client to wait before it repeats the call. */
  public Optional<Duration> retryAfter() {
    return retryAfter;
  }

  /** Returns the subject's highest id after {@code UNEXPECTED_LAST_ID}. */
  public OptionalLong lastId() {
    return lastId == null ? OptionalLong.empty() : OptionalLong.of(Long.parseLong(lastId));
  }

  /** Returns whether the node went away, cannot serve or did not answer: another may succeed. */
  public boolean isOutage() {
    return switch (code) {
      // A killed node cancels its calls; nothing else does while the caller waits. gRPC reports
      // UNKNOWN if the connection turns out to be closed when the call starts.
      case UNAVAILABLE, DEADLINE_EXCEEDED, CANCELLED, UNKNOWN -> true;
      default -> false;
    };
  }

  /** Returns whether the call cannot have reached a node. */
  public boolean neverSent() {
    for (Throwable cause = getCause(); cause != null; cause = cause.getCause()) {
      if (cause instanceof ConnectException
          || cause instanceof NoRouteToHostException
          || cause instanceof UnknownHostException
          || cause instanceof SSLHandshakeException) {
        return true;
      }
    }
    return false;
  }

  /** Returns whether the call certainly had no effect and may succeed when repeated. */
  boolean isHarmless() {
    return wantsPause() || neverSent();
  }

  /** Returns whether the node is healthy and accepts the call again after a pause. */
  boolean wantsPause() {
    return code == Code.RESOURCE_EXHAUSTED && retryAfter.isPresent();
  }

  private static <M extends com.google.protobuf.Message> Optional<M> detail(
      com.google.rpc.@Nullable Status status, Class<M> type) {
    if (status == null) {
      return Optional.empty();
    }
    for (Any any : status.getDetailsList()) {
      if (any.is(type)) {
        try {
          return Optional.of(any.unpack(type));
        } catch (InvalidProtocolBufferException e) {
          throw new IllegalStateException("the node sent unreadable error details", e);
        }
      }
    }
    return Optional.empty();
  }
}
