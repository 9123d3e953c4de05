import type { MessageInitShape } from "@bufbuild/protobuf";
import type { MessageResponse, SubscribeRequestSchema } from "./contract/broker_pb.js";

// A UTF-8 decoder that preserves a leading byte order mark, which is dropped by default.
const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** A message in a subject. */
export interface Message {
  /** The message's sequence number in its subject, starting at 1. Broadcasts are not stored and have ID 0. */
  readonly id: number;
  readonly subject: string;
  readonly body: Uint8Array;
  readonly headers: Readonly<Record<string, string>>;
  /** When the broker accepted the message. */
  readonly publishedAt: Date;
  /** When the message expires, or undefined if it never expires. */
  readonly expiresAt: Date | undefined;
  /** The earliest time at which groups may deliver the message; undefined means immediately. */
  readonly deliverAt: Date | undefined;
  /**
   * Where a pattern subscription resumes after this message. Empty unless the message came from a
   * pattern subscription.
   */
  readonly position: Uint8Array;
  /** Decodes the body as UTF-8. */
  text(): string;
}

/** A message for `append`: a body, or a body with headers. */
export type AppendMessage =
  | Uint8Array
  | string
  | { readonly body: Uint8Array | string; readonly headers?: Readonly<Record<string, string>> };

/** The number of subscriptions that received a broadcast, and the number of nodes that could not deliver it. */
export interface Reach {
  readonly subscriptions: number;
  readonly unreachableNodes: number;
}

/**
 * Where a subscription starts: with the first message published after it is established ("now"), with the earliest
 * message that still exists ("earliest"), with the first message whose ID is at least `id`, or with the first message
 * accepted at or after `time`. To resume in another process, use the last ID + 1; for a pattern, the last message's
 * `position`.
 */
export type Start =
  | "now"
  | "earliest"
  | { readonly id: number }
  | { readonly time: Date }
  | { readonly position: Uint8Array };

/** The end of a subject. */
export interface Head {
  /**
   * The ID of the last message, even if that is gone; 0 if there was none. Of several writers that
   * use it as `expectedLastId`, exactly one succeeds.
   */
  readonly lastId: number;
  /** The last message, unless there is none, or it has expired or was removed. */
  readonly message: Message | undefined;
}

export function messageOf(response: MessageResponse): Message {
  return {
    id: numberOf(response.id),
    subject: response.subject,
    body: response.body,
    text: () => UTF8.decode(response.body),
    headers: response.headers,
    publishedAt: new Date(Number(response.publishedAtMillis)),
    expiresAt: dateUnlessZero(response.expiresAtMillis),
    deliverAt: dateUnlessZero(response.deliverAtMillis),
    position: response.position,
  };
}

function dateUnlessZero(millis: bigint): Date | undefined {
  return millis === 0n ? undefined : new Date(Number(millis));
}

/**
 * Converts an ID to a number, for use in JSON and URLs. Precision is not a concern: reaching 2^53
 * takes 285 years at a million messages per second.
 */
export function numberOf(id: bigint): number {
  if (id > BigInt(Number.MAX_SAFE_INTEGER)) {
    throw new RangeError(
      `id ${id} is above 2^53 - 1; use the generated client in raftbroker/contract`,
    );
  }
  return Number(id);
}

/** Where a subscription resumes. `lastReceivedMillis` lets the broker detect a rollback. */
export interface Cursor {
  readonly start: Start;
  readonly lastReceivedMillis?: bigint;
}

/** Returns the position from which the subscription resumes after this frame. */
export function cursorAfter(cursor: Cursor, frame: MessageResponse): Cursor {
  if (frame.position.length > 0) {
    return { start: { position: frame.position } };
  }
  if (frame.id !== 0n) {
    return { start: { id: numberOf(frame.id) + 1 }, lastReceivedMillis: frame.publishedAtMillis };
  }
  if (frame.progress?.rollback) {
    return { ...cursor, lastReceivedMillis: frame.progress.rollback.recoveryPointMillis };
  }
  // Resolve "now" to a fixed ID, so that a reconnect does not skip messages. The other start
  // positions do not depend on when the client connects.
  return cursor.start === "now" && frame.progress
    ? { start: { id: numberOf(frame.progress.headId) + 1 }, lastReceivedMillis: 0n }
    : cursor;
}

/** Returns whether the frame reports a head below an ID that the subscription has already passed. */
export function isBeyond(
  { start, lastReceivedMillis }: Cursor,
  { progress }: MessageResponse,
): boolean {
  const resumed = lastReceivedMillis !== undefined && typeof start === "object" && "id" in start;
  return resumed && progress !== undefined && progress.headId < start.id - 1;
}

export function subscribeRequest(
  subject: string,
  cursor: Cursor,
  endAtHead: boolean,
): MessageInitShape<typeof SubscribeRequestSchema> {
  return { ...cursor, subject, progress: true, endAtHead, start: wireForm(cursor.start) };
}

type WireStart = NonNullable<MessageInitShape<typeof SubscribeRequestSchema>["start"]>;

function wireForm(start: Start): WireStart {
  if (start === "now") {
    return { case: undefined };
  }
  if (start === "earliest") {
    return { case: "fromEarliest", value: true };
  }
  if ("position" in start) {
    return { case: "fromPosition", value: start.position };
  }
  return "id" in start
    ? { case: "fromId", value: BigInt(start.id) }
    : { case: "fromTimeMillis", value: BigInt(start.time.getTime()) };
}
