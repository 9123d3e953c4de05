package org.raftbroker.server.grpc.call;

import com.google.protobuf.Any;
import com.google.protobuf.util.Durations;
import com.google.rpc.BadRequest;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.Status;
import io.grpc.Status.Code;
import io.grpc.protobuf.ProtoUtils;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Failures;
import org.raftbroker.message.Reason;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The client-facing form of an error. Only this class maps rejections to gRPC codes and details.
 * The reason is the name of a {@link Reason}, or empty if the error has no such reason. {@code
 * retryMillis} is 0 unless the error is temporary.
 */
public record ErrorStatus(Code code, String reason, long retryMillis, com.google.rpc.Status proto) {
  static final String DOMAIN = "raftbroker";

  /** Metadata key for the invalid request field, for reasons that can apply to several fields. */
  public static final String FIELD = "field";

  private static final Metadata.Key<com.google.rpc.Status> DETAILS =
      Metadata.Key.of(
          "grpc-status-details-bin",
          ProtoUtils.metadataMarshaller(com.google.rpc.Status.getDefaultInstance()));

  /** Tells gRPC's built-in retries how long to wait, or, if negative, not to retry (gRFC A6). */
  private static final Metadata.Key<String> PUSHBACK =
      Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER);

  private static final Logger log = LoggerFactory.getLogger(ErrorStatus.class);

  /**
   * Converts a future's failure. A null failure indicates a bug: the future completed with neither
   * a value nor an exception.
   */
  public static ErrorStatus of(@Nullable Throwable failure) {
    Throwable cause = failure == null ? null : Failures.unwrap(failure);
    if (cause instanceof BrokerException rejection) {
      return of(rejection, code(rejection.reason()));
    }
    // An internal error. This is the only place where it is logged.
    log.atError()
        .setCause(
            cause != null
                ? cause
                : new IllegalStateException(
                    "the call completed with neither a result nor an error"))
        .log("request failed unexpectedly");
    return withoutReason(Code.INTERNAL, "internal error; see this node's log for the cause");
  }

  static ErrorStatus of(BrokerException rejection, Code code) {
    com.google.rpc.Status.Builder proto =
        com.google.rpc.Status.newBuilder().setCode(code.value()).setMessage(rejection.getMessage());
    proto.addDetails(
        Any.pack(
            ErrorInfo.newBuilder()
                .setDomain(DOMAIN)
                .setReason(rejection.reason().name())
                .putAllMetadata(rejection.metadata())
                .build()));
    if (code == Code.INVALID_ARGUMENT) {
      proto.addDetails(
          Any.pack(
              BadRequest.newBuilder()
                  .addFieldViolations(
                      BadRequest.FieldViolation.newBuilder()
                          .setField(field(rejection))
                          .setDescription(rejection.getMessage()))
                  .build()));
    }
    long retryMillis = retryMillis(rejection);
    if (retryMillis > 0) {
      proto.addDetails(
          Any.pack(
              RetryInfo.newBuilder().setRetryDelay(Durations.fromMillis(retryMillis)).build()));
    }
    return new ErrorStatus(code, rejection.reason().name(), retryMillis, proto.build());
  }

  /** Returns the status of a call whose deadline passed before the node started to handle it. */
  static ErrorStatus deadlineExceeded() {
    return withoutReason(
        Code.DEADLINE_EXCEEDED, "the deadline expired before the request was handled");
  }

  private static ErrorStatus withoutReason(Code code, String message) {
    return new ErrorStatus(
        code,
        "",
        0,
        com.google.rpc.Status.newBuilder().setCode(code.value()).setMessage(message).build());
  }

  /** Closes a call with this status and informs the observer. The call must not be closed yet. */
  public void end(ServerCall<?, ?> call, RequestObserver observer) {
    Metadata trailers = new Metadata();
    if (proto.getDetailsCount() > 0) {
      trailers.put(DETAILS, proto);
    }
    // A retry policy sees only the code, which both temporary and permanent errors have.
    if (code == Code.RESOURCE_EXHAUSTED) {
      trailers.put(PUSHBACK, Long.toString(retryMillis > 0 ? retryMillis : -1));
    }
    call.close(Status.fromCode(code).withDescription(proto.getMessage()), trailers);
    String method = call.getMethodDescriptor().getBareMethodName();
    observer.onError(method == null ? "" : method, code, reason);
  }

  private static Code code(Reason reason) {
    return switch (reason) { // no default, so that an unmapped Reason fails to compile
      case SUBJECT_INVALID,
          WILDCARD_NOT_ALLOWED,
          ID_INVALID,
          EXPIRATION_INVALID,
          HEADERS_INVALID,
          IDEMPOTENCY_KEY_INVALID,
          COUNT_INVALID,
          BATCH_INVALID,
          START_INVALID,
          MALFORMED_REQUEST,
          SHARD_INVALID,
          SETTING_INVALID,
          PAGE_INVALID,
          POLICY_INVALID,
          DELAY_INVALID,
          GROUP_INVALID,
          RETENTION_INVALID,
          WORKER_INVALID,
          SETTLEMENT_INVALID ->
          Code.INVALID_ARGUMENT;
      case CREDENTIAL_MISSING, CREDENTIAL_INVALID -> Code.UNAUTHENTICATED;
      // Use UNAVAILABLE, so that clients retry with their renewed credential.
      case CREDENTIAL_EXPIRED, ACCESS_UNAVAILABLE -> Code.UNAVAILABLE;
      case SUBJECT_RESERVED, NOT_A_PEER, NOT_PERMITTED -> Code.PERMISSION_DENIED;
      case ID_NOT_PUBLISHED,
          ID_RESERVED,
          MESSAGE_EXPIRED,
          MESSAGE_REMOVED,
          SUBJECT_NOT_FOUND,
          MEMBER_UNKNOWN,
          NOT_IN_POLICY,
          GROUP_NOT_FOUND,
          RETENTION_NOT_FOUND,
          CHECKPOINT_NOT_FOUND,
          LOG_DROPPED,
          DEAD_LETTER_NOT_FOUND ->
          Code.NOT_FOUND;
      case IDEMPOTENCY_KEY_REUSED, SUBJECT_EXISTS, GROUP_EXISTS -> Code.ALREADY_EXISTS;
      case BODY_TOO_LARGE,
          TOO_MANY_PENDING,
          TOO_MANY_STREAMS,
          SLOW_CONSUMER,
          ARCHIVE_BACKLOG_FULL,
          DISK_FULL,
          QUOTA_EXCEEDED,
          RATE_LIMITED ->
          Code.RESOURCE_EXHAUSTED;
      case NO_QUORUM,
          TIMED_OUT,
          CONFLICT,
          SHUTTING_DOWN,
          OVERLOADED,
          REPLICA_UNAVAILABLE,
          ARCHIVE_NOT_OPEN,
          ARCHIVE_UNAVAILABLE ->
          Code.UNAVAILABLE;
      case TRANSFER_FAILED,
          BACKUP_REFUSED,
          MOVE_REFUSED,
          SPLIT_REFUSED,
          ARCHIVE_DISABLED,
          UNEXPECTED_LAST_ID,
          PUBLISHER_FENCED,
          LEASE_LOST,
          SETTLED_OUT_OF_ORDER,
          LEVEL_TOO_LOW,
          LEVEL_UNSUPPORTED ->
          Code.FAILED_PRECONDITION;
      case WORKER_REPLACED -> Code.ABORTED;
      case MESSAGE_LOST -> Code.DATA_LOSS;
    };
  }

  /**
   * Returns the proto name of the invalid field, or an empty string if the error applies to the
   * whole request.
   */
  private static String field(BrokerException rejection) {
    String named = rejection.metadata().get(FIELD);
    if (named != null) {
      return named;
    }
    return switch (rejection.reason()) {
      case SUBJECT_INVALID, WILDCARD_NOT_ALLOWED -> "subject";
      case ID_INVALID -> "id";
      case EXPIRATION_INVALID -> "expirationSeconds";
      case HEADERS_INVALID -> "headers";
      case IDEMPOTENCY_KEY_INVALID -> "idempotency_key";
      case COUNT_INVALID -> "count";
      case BATCH_INVALID -> "messages";
      case SHARD_INVALID -> "shard";
      case SETTING_INVALID -> "settings";
      case DELAY_INVALID -> "deliver_after_millis";
      case SETTLEMENT_INVALID -> "settlements";
      default -> "";
    };
  }

  /** Returns how long a client should wait before it retries; 0 if the error is not retryable. */
  public static long retryMillis(BrokerException rejection) {
    String own = rejection.metadata().get(BrokerException.RETRY_MILLIS);
    if (own != null) {
      return Long.parseLong(own);
    }
    return switch (rejection.reason()) {
      case TOO_MANY_PENDING, CONFLICT -> 100; // a few group commits
      case NO_QUORUM, TIMED_OUT -> 500; // about the duration of an election
      case SHUTTING_DOWN, OVERLOADED, REPLICA_UNAVAILABLE ->
          1000; // another node may be available sooner
      case SLOW_CONSUMER, RATE_LIMITED, ARCHIVE_UNAVAILABLE, ACCESS_UNAVAILABLE -> 1000;
      case ARCHIVE_NOT_OPEN, ARCHIVE_BACKLOG_FULL -> 5000; // waits for a database to recover
      case DISK_FULL -> 2000; // waits for a purge or for messages to expire
      default -> 0;
    };
  }
}
