import type { GroupStatus } from "./contract/broker_pb.js";
import type { Delivery } from "./delivery.js";
import type { BrokerError } from "./errors.js";

export interface ClientOptions {
  /** Limits a call with all its attempts, and a subscription's search for a node; default 30,000. */
  readonly timeoutMillis?: number;
  /** Returns the bearer token for the next call or stream. */
  readonly token?: () => string | Promise<string>;
  /** Adds headers to each message, such as the caller's trace context. */
  readonly inject?: (headers: Record<string, string>) => void;
  /** Receives events for metrics and logs. */
  readonly observe?: (event: ClientEvent) => void;
}

/** An attempt of a call, a frame received on a stream, or the break of a stream. A refused settlement is a failed Settle. */
export interface ClientEvent {
  /** The name in the contract, such as Publish. */
  readonly method: string;
  /** The address that was called. */
  readonly node: string;
  /** How many answers or messages arrived. */
  readonly count: number;
  /** How long the attempt took; 0 for streams. */
  readonly millis: number;
  readonly error?: BrokerError;
}

export interface CallOptions {
  /** Ends the call, which then fails with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

export interface PublishOptions {
  /**
   * The idempotency key. All publishes with the same key happen once, even from different processes, so use something that
   * identifies the message in your own data. Without a key, the client generates one, which covers only its own attempts.
   */
  readonly idempotencyKey?: string;
  /** Delivered with the message unchanged. */
  readonly headers?: Readonly<Record<string, string>>;
  /** When the message becomes unreadable, rounded up to whole seconds; 0: never. */
  readonly expirationSeconds?: number;
  /**
   * Publishes only if this is the subject's highest id; 0: only as its first message. Otherwise, the publish fails with
   * UNEXPECTED_LAST_ID, and the error's `lastId` is the highest id.
   */
  readonly expectedLastId?: number;
  /** Groups deliver the message no earlier; at most 366 days. Subscriptions and fetches get it at once. */
  readonly deliverAfterMillis?: number;
}

export interface SubscribeOptions extends CallOptions {
  /**
   * Gets the subject's highest id when everything up to it was yielded, and then at least every 10 s. The first call shows that
   * the subscription is in place. For a pattern, the id is 0.
   */
  readonly onProgress?: (headId: number) => void;
  /**
   * Gets the recovery point when a disaster recovery has lost later messages that this subscriber had received. The subscription
   * continues. Default: `console.warn`.
   */
  readonly onRollback?: ((recoveryPoint: Date) => void) | undefined;
}

export interface ConsumeOptions {
  /** How many handlers may run at once: 1 to 10,000; default 1. */
  readonly concurrency?: number;
  /** How long a handler may take for a message; default 3,600,000. After that, its signal aborts, and the attempt has failed. */
  readonly handlerTimeoutMillis?: number;
  /** Drains the worker. */
  readonly signal?: AbortSignal | undefined;
  /** How long running handlers may take after the worker has begun to drain; default 30,000. */
  readonly drainTimeoutMillis?: number;
  /**
   * Whether SIGTERM drains the worker, in Node.js; default true. If the program has no listener of its own, SIGTERM ends the
   * process if it still runs 3 s after the last worker has drained.
   */
  readonly drainOnSigterm?: boolean;
  /** Receives the group's backlog, and why the worker is idle, at least every 2 s. */
  readonly onStatus?: (status: GroupStatus) => void;
  /** Receives a line about a message that the worker had to give up, at most ten in 10 s; default: `console.warn`. */
  readonly onWarning?: (warning: string) => void;
  /** Receives what a handler has thrown, unless it had to stop; default: `console.warn`. */
  readonly onFailure?: (error: unknown, message: Delivery) => void;
}
