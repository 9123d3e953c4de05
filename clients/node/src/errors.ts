import { Code, ConnectError } from "@connectrpc/connect";
import { ErrorInfoSchema, RetryInfoSchema } from "./contract/google/rpc/error_details_pb.js";
import type { Status } from "./contract/google/rpc/status_pb.js";

const TOKEN_PAUSE_MILLIS = 250;

/** Marks a call that was not sent, and can be retried, because the token provider has thrown. */
export class TokenError extends Error {}

/** A failed call: a node rejected it, or no node responded in time. */
export class BrokerError extends Error {
  override readonly name = "BrokerError";
  /**
   * One of the reasons in docs/reference/errors.md, for example SUBJECT_INVALID; empty if no node returned a reason.
   */
  readonly reason: string;
  /**
   * Additional error details. For IDEMPOTENCY_KEY_REUSED, "id" is the ID of the message that was published with the
   * key.
   */
  readonly metadata: Readonly<Record<string, string>>;
  /** The retry delay requested by the node, in milliseconds, or 0 if there is none. */
  readonly retryAfterMillis: number;

  /** The gRPC status code. */
  readonly code: Code;
  private readonly isTokenFailure: boolean;
  private isInDoubt = false;

  constructor(
    /** The address of the node that was called last. */
    readonly node: string,
    cause: ConnectError,
  ) {
    const [info] = cause.findDetails(ErrorInfoSchema);
    const [retry] = cause.findDetails(RetryInfoSchema);
    const reason = info?.reason ?? "";
    const kind = `${nameOf(cause.code)} ${reason}`.trim();
    super(`${node}: ${kind}: ${cause.rawMessage}`, { cause: cause.cause });
    this.code = cause.code;
    this.reason = reason;
    this.metadata = info?.metadata ?? {};
    this.isTokenFailure = cause.cause instanceof TokenError;
    this.retryAfterMillis = this.isTokenFailure
      ? TOKEN_PAUSE_MILLIS
      : Number(retry?.retryDelay?.seconds ?? 0n) * 1000 + (retry?.retryDelay?.nanos ?? 0) / 1e6;
  }

  /**
   * Converts a transport error. An error without a status from the node is treated as a connection
   * failure.
   */
  static of(error: ConnectError, node: string): BrokerError {
    const refused =
      error.metadata.has("grpc-status") ||
      error.cause instanceof TokenError ||
      error.code === Code.Unauthenticated ||
      error.code === Code.PermissionDenied;
    return new BrokerError(
      node,
      refused ? error : new ConnectError(error.rawMessage, Code.Unavailable, {}, [], error),
    );
  }

  /** Returns an error that the client has detected itself. */
  static local(node: string, code: Code, text: string): BrokerError {
    return new BrokerError(node, new ConnectError(text, code));
  }

  /**
   * Returns the error for a method that the node is too old for.
   * @internal
   */
  static outdated(node: string, method: string, release = "1.4"): BrokerError {
    return this.local(
      node,
      Code.Unimplemented,
      `${method} needs RaftBroker ${release}; upgrade the nodes`,
    );
  }

  /** Converts the status of a rejected message on a stream to a BrokerError. */
  static refusal(status: Status, node: string): BrokerError {
    const error = new ConnectError(status.message, status.code);
    error.details = status.details.map(({ typeUrl, value }) => ({
      type: typeUrl.replace(/.*\//, ""),
      value,
    }));
    return new BrokerError(node, error);
  }

  /** Returns a copy whose message starts with the given text. */
  withPrefix(prefix: string): BrokerError {
    const copy = new BrokerError(this.node, new ConnectError("", this.code, {}, [], this));
    const message = prefix + this.message;
    return Object.assign(copy, this, {
      message,
      stack: copy.stack?.replace(copy.message, () => message),
    });
  }

  /** The ID of the subject's last message if the reason is UNEXPECTED_LAST_ID. */
  get lastId(): number | undefined {
    return this.metadata.lastId === undefined ? undefined : Number(this.metadata.lastId);
  }

  /**
   * Returns this error for a message that an earlier attempt may have stored.
   * @internal
   */
  inDoubt(): BrokerError {
    if (this.mayHaveHappened) {
      return this;
    }
    const copy = this.withPrefix("an earlier attempt may have stored the message: ");
    copy.isInDoubt = true;
    return copy;
  }

  /** Whether any attempt may have published the message despite the error. */
  get mayHaveHappened(): boolean {
    return this.isInDoubt || this.isOutage || [Code.Internal, Code.Unknown].includes(this.code);
  }

  /**
   * Whether the node is unreachable, unavailable or unresponsive, in which case another node may
   * succeed. This includes the CANCELLED status, which calls return when their node is killed.
   */
  get isOutage(): boolean {
    return (
      (this.code === Code.Unavailable && !this.isTokenFailure) ||
      this.code === Code.DeadlineExceeded ||
      this.code === Code.Canceled
    );
  }

  /** Whether the error is temporary, so that a retry may succeed. */
  get isTransient(): boolean {
    return (
      this.isOutage ||
      this.isTokenFailure ||
      (this.code === Code.ResourceExhausted && this.retryAfterMillis > 0)
    );
  }
}

/** Returns the canonical gRPC name of a status code, for example INVALID_ARGUMENT. */
function nameOf(code: Code): string {
  return code === Code.Canceled
    ? "CANCELLED"
    : Code[code].replace(/(?<=[a-z])(?=[A-Z])/g, "_").toUpperCase();
}
