import { create } from "@bufbuild/protobuf";
import {
  type Lease,
  type LeasedMessage,
  type Settlement,
  Settlement_Action,
  SettlementSchema,
} from "./contract/broker_pb.js";
import { type Message, messageOf } from "./message.js";

const LONGEST_MILLIS = 366 * 24 * 3_600_000;
const REASON_CHARACTERS = 256;

/** A message as delivered by a group. */
export interface GroupMessage extends Message {
  /** The attempt number. It starts at 1 and increases with each failed attempt. */
  readonly attempt: number;
  /** The reason the previous attempt failed; empty on the first attempt. */
  readonly lastFailure: string;
}

export function groupMessageOf({ message, lease, lastFailure }: LeasedMessage): GroupMessage {
  return Object.assign(messageOf(message!), { attempt: lease!.attempt, lastFailure });
}

/**
 * One attempt to process a message from a consumer group. `retry`, `release` and `deadLetter` set
 * the outcome. The last outcome set is sent when the handler ends, even if it throws. Durations are
 * clamped to between 0 and 366 days.
 */
export interface Delivery extends GroupMessage {
  /**
   * Aborts if the handler must stop, because another worker may receive the message. This happens
   * if the lease is lost, no node has confirmed it in time, or the handler has timed out. The
   * handler should stop with an exception, because returning normally may acknowledge the message.
   */
  readonly signal: AbortSignal;
  /**
   * Counts the attempt as failed. The message is redelivered after the delay, which defaults to the
   * group's backoff. If no attempts remain, the message becomes a dead letter.
   */
  retry(reason: string, delayMillis?: number): void;
  /** Returns the message to the group after the delay, without counting an attempt. */
  release(delayMillis?: number): void;
  /** Dead-letters the message without further attempts. */
  deadLetter(reason: string): void;
}

/**
 * Processes a message. The message is acknowledged when the handler returns, or when its promise
 * resolves. If the handler throws, the message is retried with the exception text as the failure
 * reason. Generator functions are not supported, because their body would never run: the message is
 * released, and the worker ends with a TypeError.
 */
export type Handler = (message: Delivery) => unknown;

export function settlementOf(
  lease: Lease,
  action: Settlement_Action,
  millis = 0,
  reason = "",
): Settlement {
  const time = BigInt(Math.ceil(Math.min(Math.max(millis, 0), LONGEST_MILLIS)));
  return create(SettlementSchema, {
    lease,
    action,
    ...(action === Settlement_Action.EXTEND ? { leaseMillis: time } : { delayMillis: time }),
    reason: String(reason).slice(0, REASON_CHARACTERS),
  });
}
