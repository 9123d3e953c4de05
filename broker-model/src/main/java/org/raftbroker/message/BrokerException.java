package org.raftbroker.message;

import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.peer.PeerRefusal;

/**
 * An error that is returned to the client. It carries a machine-readable reason, a human-readable
 * message and metadata. The message states the offending input, the limit, and how to fix the
 * problem. The metadata holds details such as the original ID for {@link
 * Reason#IDEMPOTENCY_KEY_REUSED}. Not used for internal errors.
 */
public final class BrokerException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  /** Metadata key for the retry delay, used when the reason does not imply a delay. */
  public static final String RETRY_MILLIS = "retryMillis";

  private final Reason reason;
  private final transient Map<String, String> metadata;

  public BrokerException(Reason reason, String message) {
    this(reason, message, Map.of());
  }

  /**
   * @param metadata shown to the client as {@code ErrorInfo.metadata}; keys in lowerCamelCase
   */
  public BrokerException(Reason reason, String message, Map<String, String> metadata) {
    // Omit the stack trace, so that a flood of bad requests stays cheap.
    super(message, null, false, false);
    this.reason = reason;
    this.metadata = Map.copyOf(metadata);
  }

  /** Returns the reason for a future's failure, or null if the failure is not a broker error. */
  public static @Nullable Reason reasonOf(Throwable failure) {
    Throwable cause = Failures.unwrap(failure);
    return cause instanceof BrokerException rejection ? rejection.reason : null;
  }

  /**
   * Decodes an error sent by a peer. An unknown reason from a newer version is treated as an
   * outage.
   */
  public static BrokerException of(PeerRefusal proto) {
    return new BrokerException(
        Stream.of(Reason.values())
            .filter(known -> known.name().equals(proto.getReason()))
            .findFirst()
            .orElse(Reason.REPLICA_UNAVAILABLE),
        proto.getText());
  }

  /**
   * Converts a future's failure to a broker error. Other exception types get the reason {@code
   * otherwise}.
   */
  public static BrokerException of(Throwable failure, Reason otherwise) {
    Throwable cause = Failures.unwrap(failure);
    return cause instanceof BrokerException rejection
        ? rejection
        : new BrokerException(otherwise, cause.getMessage() + "; retry later");
  }

  /** Encodes this error for a peer, omitting the metadata. */
  public PeerRefusal toProto() {
    return PeerRefusal.newBuilder()
        .setReason(reason.name())
        .setText(String.valueOf(getMessage()))
        .build();
  }

  /**
   * Wraps this error in a {@code CompletionException} without a stack trace. A future would
   * otherwise create its own wrapper, and capturing the stack trace costs more than the rest of the
   * call.
   */
  public CompletionException wrapped() {
    return new Wrapped(this);
  }

  public Reason reason() {
    return reason;
  }

  public Map<String, String> metadata() {
    return metadata;
  }

  private static final class Wrapped extends CompletionException {
    private static final long serialVersionUID = 1L;

    Wrapped(BrokerException rejection) {
      super(rejection.getMessage(), rejection);
    }

    @Override
    public synchronized Throwable fillInStackTrace() {
      return this;
    }
  }
}
