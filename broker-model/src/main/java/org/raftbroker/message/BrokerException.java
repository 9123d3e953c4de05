package org.raftbroker.message;

import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.peer.PeerRefusal;

/**
 * A refusal that the client receives: a reason for programs, a message for people that names the
 * input, the limit and the fix, and metadata, such as the first id for {@link
 * Reason#IDEMPOTENCY_KEY_REUSED}. Not for internal errors.
 */
public final class BrokerException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  /** Metadata key for the time until a retry, if it does not follow from the reason. */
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
    // Without a stack trace, so that a flood of bad requests stays cheap.
    super(message, null, false, false);
    this.reason = reason;
    this.metadata = Map.copyOf(metadata);
  }

  /** Returns why a future was refused; null if it failed for another cause. */
  public static @Nullable Reason reasonOf(Throwable failure) {
    Throwable cause = failure instanceof CompletionException ? failure.getCause() : failure;
    return cause instanceof BrokerException refusal ? refusal.reason : null;
  }

  /**
   * Returns the refusal that another node has sent. A reason of a newer version counts as an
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
   * Returns the failure of a future as a refusal; one with another cause gets the reason {@code
   * otherwise}.
   */
  public static BrokerException of(Throwable failure, Reason otherwise) {
    Throwable cause =
        failure instanceof CompletionException && failure.getCause() != null
            ? failure.getCause()
            : failure;
    return cause instanceof BrokerException refusal
        ? refusal
        : new BrokerException(otherwise, cause.getMessage() + "; retry later");
  }

  /** Returns this refusal for another node, without its metadata. */
  public PeerRefusal toProto() {
    return PeerRefusal.newBuilder()
        .setReason(reason.name())
        .setText(String.valueOf(getMessage()))
        .build();
  }

  /**
   * Returns this refusal as futures pass it on. They would wrap it themselves, but with a stack
   * trace, which costs more than the rest of a call.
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

    Wrapped(BrokerException refusal) {
      super(refusal.getMessage(), refusal);
    }

    @Override
    public synchronized Throwable fillInStackTrace() {
      return this;
    }
  }
}
