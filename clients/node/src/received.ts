import { Code, ConnectError } from "@connectrpc/connect";
import { call } from "./calls.js";
import { Settlement_Action as Action, Broker, type LeasedMessage } from "./contract/broker_pb.js";
import { type GroupMessage, groupMessageOf, settlementOf } from "./delivery.js";
import { BrokerError } from "./errors.js";
import type { Nodes } from "./nodes.js";
import type { ReceiveOptions } from "./options.js";

/** Limits the wait time of one call, so that an unresponsive node is detected. */
const LONGEST_POLL_MILLIS = 10_000;

const OUTDATED =
  "receive needs the Pull method of RaftBroker 1.2; upgrade the nodes, or use consume";

/**
 * A message from `Client.receive`. Settle the message or extend its lease before the lease expires.
 * Each method resolves once a majority of replicas have persisted the settlement. It rejects with
 * LEASE_LOST if the lease is no longer valid. After a node failure, this error can also mean that
 * the call's first attempt succeeded. Durations are clamped to between 0 and 366 days.
 */
export interface ReceivedMessage extends GroupMessage {
  /** Acknowledges the message. The group never delivers it again. */
  ack(): Promise<void>;
  /** Counts the attempt as failed. The message is redelivered after the delay, by default the group's backoff. */
  retry(reason: string, delayMillis?: number): Promise<void>;
  /** Returns the message to the group after the delay, without counting an attempt. */
  release(delayMillis?: number): Promise<void>;
  /** Dead-letters the message without further attempts. */
  deadLetter(reason: string): Promise<void>;
  /** Renews the lease, by default for the group's lease duration. */
  extend(millis?: number): Promise<void>;
}

export async function pull(
  nodes: Nodes,
  group: string,
  worker: string,
  max: number,
  waitMillis: number,
  { signal, leaseMillis = 0 }: ReceiveOptions,
): Promise<ReceivedMessage[]> {
  if (!(Number.isInteger(max) && max >= 1 && max <= 10_000 && waitMillis >= 0)) {
    throw new RangeError(
      `max is ${max} and waitMillis ${waitMillis}; they must be 1 to 10000, and at least 0`,
    );
  }
  const request = { group, worker, maxMessages: max, leaseMillis: BigInt(Math.ceil(leaseMillis)) };
  const endAt = performance.now() + waitMillis;
  for (let outdated = 0; ;) {
    const pollMillis = Math.min(Math.max(endAt - performance.now(), 0), LONGEST_POLL_MILLIS);
    const poll = { ...request, waitMillis: BigInt(Math.ceil(pollMillis)) };
    try {
      const { batches } = await call(nodes, Broker.method.pull, poll, { signal, pollMillis });
      if (batches.length > 0 || performance.now() >= endAt) {
        return batches.flatMap(({ messages }) => messages.map((m) => received(nodes, group, m)));
      }
    } catch (failure) {
      if (!(failure instanceof BrokerError && failure.code === Code.Unimplemented)) {
        throw failure;
      }
      if (++outdated >= nodes.count) {
        throw new BrokerError(failure.node, new ConnectError(OUTDATED, failure.code));
      }
      if (nodes.current.address === failure.node) {
        nodes.leave(nodes.current);
      }
    }
  }
}

function received(nodes: Nodes, group: string, leased: LeasedMessage): ReceivedMessage {
  const settle = async (action: Action, millis?: number, reason?: string) => {
    const settlements = [settlementOf(leased.lease!, action, millis, reason)];
    const { results } = await call(nodes, Broker.method.settle, { group, settlements }, {});
    if (results[0]?.error !== undefined) {
      throw BrokerError.refusal(results[0].error, nodes.current.address);
    }
  };
  return {
    ...groupMessageOf(leased),
    ack: () => settle(Action.ACK),
    retry: (reason, millis) => settle(Action.RETRY, millis, reason),
    release: (millis) => settle(Action.RELEASE, millis),
    deadLetter: (reason) => settle(Action.DEAD_LETTER, 0, reason),
    extend: (millis) => settle(Action.EXTEND, millis),
  };
}
