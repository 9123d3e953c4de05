import type { GroupStatus } from "./contract/broker_pb.js";
import type { Delivery } from "./delivery.js";
import type { BrokerError } from "./errors.js";

export interface ClientOptions {
  /** Timeout for a call, including retries, and for a subscription to find a node; default 30,000. */
  readonly timeoutMillis?: number;
  /** Returns the bearer token for the next call or stream. */
  readonly token?: () => string | Promise<string>;
  /** Adds headers to each message, such as the caller's trace context. */
  readonly inject?: (headers: Record<string, string>) => void;
  /** Receives events for metrics and logs. */
  readonly observe?: (event: ClientEvent) => void;
}

/**
 * A call attempt, a received stream frame, or a stream failure. A rejected settlement is reported as a failed Settle.
 */
export interface ClientEvent {
  /** The RPC method name, such as Fetch. */
  readonly method: string;
  /** The address that was called. */
  readonly node: string;
  /** The number of responses or messages received. */
  readonly count: number;
  /** How long the attempt took; 0 for streams. */
  readonly millis: number;
  readonly error?: BrokerError;
}

export interface CallOptions {
  /** Cancels the call, which then fails with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

export interface PublishOptions {
  /**
   * The idempotency key. Publishes with the same key are deduplicated, even across processes, so derive the key from
   * your own data. By default, the client generates a key, which deduplicates only its own retries.
   */
  readonly idempotencyKey?: string;
  /** The message headers, which are delivered unchanged. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The message's time to live, rounded up to whole seconds; 0 means that it never expires. */
  readonly expirationSeconds?: number;
  /**
   * Makes the publish succeed only if the subject has no message after this ID. Use the ID of the
   * last message that you have read, or 0 if there is none. A conflict fails with
   * UNEXPECTED_LAST_ID, and the error's `lastId` is the ID of the subject's last message.
   */
  readonly expectedLastId?: number;
  /** Delays delivery to groups, by up to 366 days. Subscriptions and fetches see the message immediately. */
  readonly deliverAfterMillis?: number;
}

export interface SubscribeOptions extends CallOptions {
  /**
   * Called with the subject's highest ID once all messages up to that ID have been yielded, and then at least every 10
   * s. The first call shows that the subscription is established. For a pattern, the ID is 0.
   */
  readonly onProgress?: (headId: number) => void;
  /**
   * Called once, when all messages that were acknowledged before the subscription began have been
   * yielded. Nodes before 1.4 never report this.
   */
  readonly onCaughtUp?: () => void;
  /**
   * Called when a disaster recovery has lost messages that this subscriber had received. The lost
   * messages were published after `recoveryPoint`. The subscription continues. Default:
   * `console.warn`.
   */
  readonly onRollback?: ((recoveryPoint: Date) => void) | undefined;
}

export interface ReadOptions extends Pick<SubscribeOptions, "signal" | "onRollback"> {
  /** Whether to skip expired and removed messages, instead of failing with MESSAGE_REMOVED. */
  readonly skipRemoved?: boolean | undefined;
  /** Receives the subject's last ID when the read has caught up, even if it was empty. */
  readonly onEnd?: ((lastId: number) => void) | undefined;
}

export interface ConsumeOptions {
  /** The maximum number of concurrent handlers: 1 to 10,000; default 1. */
  readonly concurrency?: number;
  /**
   * Maximum processing time per message; default 3,600,000. On timeout, the handler's signal is aborted and the attempt
   * fails.
   */
  readonly handlerTimeoutMillis?: number;
  /** Aborting this signal drains the worker. */
  readonly signal?: AbortSignal | undefined;
  /** How long running handlers have to finish once draining starts; default 30,000. */
  readonly drainTimeoutMillis?: number;
  /**
   * Whether SIGTERM drains the worker, in Node.js; default true. If the program has no SIGTERM
   * listener of its own, the process is terminated at most 3 s after the last worker has drained.
   */
  readonly drainOnSigterm?: boolean;
  /** Receives the group's backlog and the reason the worker is idle. Called at least every 2 s. */
  readonly onStatus?: (status: GroupStatus) => void;
  /** Receives warnings about abandoned messages, at most ten per 10 s; default: `console.warn`. */
  readonly onWarning?: (warning: string) => void;
  /** Receives errors thrown by a handler, unless the handler was told to stop; default: `console.warn`. */
  readonly onFailure?: (error: unknown, message: Delivery) => void;
}

export interface ReceiveOptions extends CallOptions {
  /** The lease duration; by default, the group's lease duration. */
  readonly leaseMillis?: number;
}
