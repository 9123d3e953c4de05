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

/** An attempt of a call, a frame received on a stream, or the break of a stream. */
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
  readonly key?: string;
  /** Delivered with the message unchanged. */
  readonly headers?: Readonly<Record<string, string>>;
  /** When the message becomes unreadable, rounded up to whole seconds; 0: never. */
  readonly expirationSeconds?: number;
}

export interface SubscribeOptions extends CallOptions {
  /**
   * Gets the subject's highest id when everything up to it was yielded, and then at least every 10 s. The first call shows that
   * the subscription is in place.
   */
  readonly onProgress?: (headId: number) => void;
}
