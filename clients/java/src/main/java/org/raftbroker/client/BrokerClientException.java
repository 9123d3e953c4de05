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
 * Indicates that a node rejected a call, or that no node responded in time. {@link #code} and
 * {@link #reason} are part of the public API; the message is only meant for humans.
 */
public final class BrokerClientException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final Code code;
  private final String reason;
  private final String node;
  private final String description;
  private final transient Optional<Duration> retryAfter;
  private final @Nullable String lastId;
  // Whether an earlier attempt may have stored the message.
  private final boolean isInDoubt;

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
    this.isInDoubt = false;
    ErrorInfo info = detail(details, ErrorInfo.class).orElse(ErrorInfo.getDefaultInstance());
    this.reason = info.getReason();
    this.lastId = info.getMetadataMap().get("lastId");
    this.retryAfter =
        detail(details, RetryInfo.class)
            .map(RetryInfo::getRetryDelay)
            .map(delay -> Duration.ofSeconds(delay.getSeconds(), delay.getNanos()));
  }

  private BrokerClientException(String prefix, BrokerClientException cause, boolean isInDoubt) {
    super(prefix + cause.getMessage(), cause);
    this.isInDoubt = isInDoubt || cause.isInDoubt;
    this.code = cause.code;
    this.reason = cause.reason;
    this.node = cause.node;
    this.description = cause.description;
    this.retryAfter = cause.retryAfter;
    this.lastId = cause.lastId;
  }

  /** Returns an equivalent exception whose message starts with the given text. */
  static BrokerClientException withPrefix(String prefix, Throwable cause) {
    return new BrokerClientException(
        prefix, cause instanceof BrokerClientException known ? known : of(cause, ""), false);
  }

  /** Returns this error for a message that an earlier attempt may have stored. */
  BrokerClientException inDoubt() {
    return isOutage() && !neverSent()
        ? this
        : new BrokerClientException("an earlier attempt may have stored the message: ", this, true);
  }

  /**
   * Converts the error from a call to {@code node}, such as a call made through {@link
   * BrokerClient#channel}.
   */
  public static BrokerClientException of(Throwable failure, String node) {
    StatusRuntimeException e =
        failure instanceof StatusRuntimeException known
            ? known
            : Status.fromThrowable(failure).asRuntimeException();
    String description = Objects.requireNonNullElse(e.getStatus().getDescription(), "");
    // Treat a stream reset as an outage. A proxy resets the stream when its upstream node fails,
    // which gRPC reports as INTERNAL.
    boolean reset = e.getStatus().getCode() == Code.INTERNAL && description.contains("RST_STREAM");
    return new BrokerClientException(
        node + ": " + e.getMessage(),
        reset ? Code.UNAVAILABLE : e.getStatus().getCode(),
        node,
        description,
        StatusProto.fromThrowable(e),
        e);
  }

  /** Converts the error status of a single message on a stream. */
  public static BrokerClientException of(com.google.rpc.Status rejection, String node) {
    Code code = Status.fromCodeValue(rejection.getCode()).getCode();
    String message = node + ": " + code + ": " + rejection.getMessage();
    return new BrokerClientException(message, code, node, rejection.getMessage(), rejection, null);
  }

  /** Returns the exception for a call that timed out. */
  static BrokerClientException timeout(String message, String node) {
    return new BrokerClientException(message, Code.DEADLINE_EXCEEDED, node, message, null, null);
  }

  static BrokerClientException tooLarge(String subject, int bytes) {
    String text =
        "the message for \"%s\" has %d bytes; limits.maxBodyBytes is at most 8 MiB; send less data"
            .formatted(subject, bytes);
    var info = ErrorInfo.newBuilder().setReason("BODY_TOO_LARGE").build();
    var details = com.google.rpc.Status.newBuilder().addDetails(Any.pack(info)).build();
    return new BrokerClientException(text, Code.RESOURCE_EXHAUSTED, "", text, details, null);
  }

  /** Returns the error for a method that a node is too old for. */
  static BrokerClientException outdated(String method, String release, String node) {
    var info = ErrorInfo.newBuilder().setReason("SERVER_TOO_OLD").build();
    return of(
        com.google.rpc.Status.newBuilder()
            .setCode(Code.UNIMPLEMENTED.value())
            .setMessage(method + " needs RaftBroker " + release)
            .addDetails(Any.pack(info))
            .build(),
        node);
  }

  static BrokerClientException cancelled(String description, String node) {
    return of(Status.CANCELLED.withDescription(description).asRuntimeException(), node);
  }

  /** Returns the gRPC status code. */
  public Code code() {
    return code;
  }

  /**
   * Returns the error reason as listed in {@code docs/reference/errors.md}, or an empty string if
   * no node provided a reason.
   */
  public String reason() {
    return reason;
  }

  /**
   * Returns the {@code host:port} of the node that failed or rejected the call, or an empty string
   * if the error is not specific to a node.
   */
  public String node() {
    return node;
  }

  /**
   * Returns the error description from the node or transport, without the status code and address.
   * May be empty.
   */
  public String description() {
    return description;
  }

  /** Returns how long the node asked the client to wait before retrying. */
  public Optional<Duration> retryAfter() {
    return retryAfter;
  }

  /**
   * Returns the ID of the subject's last message if the reason is {@code UNEXPECTED_LAST_ID}, or if
   * that message was requested and is gone.
   */
  public OptionalLong lastId() {
    return lastId == null ? OptionalLong.empty() : OptionalLong.of(Long.parseLong(lastId));
  }

  /**
   * Returns whether the node is unreachable, unavailable or unresponsive, in which case another
   * node may succeed. For a publish, this covers all attempts: if the result is false, the message
   * was not stored.
   */
  public boolean isOutage() {
    if (isInDoubt) {
      return true;
    }
    return switch (code) {
      // CANCELLED and UNKNOWN also indicate an outage: gRPC reports CANCELLED if the node is killed
      // during the call, and UNKNOWN if the connection was already closed.
      case UNAVAILABLE, DEADLINE_EXCEEDED, CANCELLED, UNKNOWN -> true;
      default -> false;
    };
  }

  /** Returns whether the request definitely did not reach a node. */
  public boolean neverSent() {
    if (isInDoubt) {
      return false;
    }
    for (Throwable cause = getCause(); cause != null; cause = cause.getCause()) {
      if (cause instanceof ConnectException
          || cause instanceof NoRouteToHostException
          || cause instanceof UnknownHostException
          || cause instanceof SSLHandshakeException
          || cause instanceof BearerToken.ProviderException) {
        return true;
      }
    }
    return false;
  }

  boolean isTokenFailure() {
    return getCause() != null && getCause().getCause() instanceof BearerToken.ProviderException;
  }

  /** Returns whether the node is healthy and asks the client to retry after a delay. */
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
