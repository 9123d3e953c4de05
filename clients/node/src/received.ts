import { create } from "@bufbuild/protobuf";
import { Code } from "@connectrpc/connect";
import { Attempt } from "./attempt.js";
import { call, only } from "./calls.js";
import {
  Settlement_Action as Action,
  Broker,
  type LeasedMessage,
  type Worker as Self,
  WorkerSchema,
} from "./contract/broker_pb.js";
import { type GroupMessage, groupMessageOf, settlementOf } from "./delivery.js";
import { BrokerError } from "./errors.js";
import type { Nodes } from "./nodes.js";
import { ATTEMPT_MILLIS, Retries } from "./retries.js";
import { newSession } from "./worker.js";

/**
 * The minimum wait time. Granting a lease requires a commit, so a shorter wait could miss messages
 * that are ready.
 */
const SHORTEST_WAIT_MILLIS = 250;

/** How long to wait for more messages after the first arrives. */
const LINGER_MILLIS = 50;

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

/**
 * Executes a single `receive` call. Each call has its own session, so that releasing its messages
 * does not affect other calls.
 */
export class Receive {
  private readonly self: Self;
  private messages: LeasedMessage[] = [];
  private retries: Retries;
  /** When to stop waiting for messages. Undefined until the first frame arrives. */
  private endAt: number | undefined;

  constructor(
    private readonly nodes: Nodes,
    group: string,
    name: string,
    private readonly max: number,
    private readonly waitMillis: number,
  ) {
    if (!(Number.isInteger(max) && max >= 1 && max <= 10_000 && waitMillis >= 0)) {
      throw new RangeError(
        `max is ${max} and waitMillis ${waitMillis}; they must be 1 to 10000, and at least 0`,
      );
    }
    this.self = create(WorkerSchema, { group, name, concurrency: max, session: newSession() });
    this.retries = new Retries(nodes);
  }

  async run(signal: AbortSignal | undefined): Promise<ReceivedMessage[]> {
    try {
      await this.search(signal);
    } catch (failure) {
      this.messages = [];
      throw failure;
    } finally {
      if (this.endAt !== undefined && this.messages.length < this.max) {
        await this.releaseUnread();
      }
    }
    return this.messages.map((leased) => this.received(leased));
  }

  private async search(signal: AbortSignal | undefined): Promise<void> {
    for (;;) {
      const attempt = new Attempt(this.nodes, this.nodes.current, Broker.method.receive, signal);
      let failure: BrokerError;
      try {
        return await this.receiveAt(attempt);
      } catch (cause) {
        failure = attempt.failed(cause);
      } finally {
        attempt.end();
        this.self.reconnects++;
      }
      if (this.messages.length > 0) {
        return;
      }
      await this.retries.wait(failure, signal);
    }
  }

  private async receiveAt(attempt: Attempt): Promise<void> {
    attempt.limit(Math.min(this.retries.allowanceMillis(), this.retries.leftMillis));
    const next = await attempt.open(Broker.method.receive, only(this.self));
    // Whether the attempt's timeout marks the end of the wait time.
    let ending = false;
    try {
      while (this.messages.length < this.max) {
        const { batches } = await next();
        const now = performance.now();
        attempt.report(batches.length);
        if (batches.length > 0 && this.messages.length === 0) {
          this.endAt = now + LINGER_MILLIS;
        }
        this.endAt ??= now + Math.max(this.waitMillis, SHORTEST_WAIT_MILLIS);
        this.messages.push(...batches.flatMap((batch) => batch.messages));
        this.retries = new Retries(this.nodes);
        ending = this.endAt - now <= this.nodes.silenceMillis;
        attempt.limit(ending ? this.endAt - now : this.nodes.silenceMillis);
      }
    } catch (cause) {
      if (!(ending && cause instanceof BrokerError && cause.code === Code.DeadlineExceeded)) {
        throw cause;
      }
    }
  }

  /**
   * Releases the messages that were in flight when the call ended, by opening a new stream in the
   * same session. To avoid receiving more messages, the new stream either declares no free capacity
   * or drains and closes.
   */
  private async releaseUnread(): Promise<void> {
    const held = this.messages.map(({ lease }) => lease!);
    const worker = { ...this.self, held, concurrency: held.length };
    const attempt = new Attempt(this.nodes, this.nodes.current, Broker.method.receive);
    attempt.limit(ATTEMPT_MILLIS);
    try {
      const next = await (held.length > 0
        ? attempt.open(Broker.method.receive, only(worker))
        : attempt.open(Broker.method.consume, only({ worker, drain: true })));
      do {
        await next();
      } while (held.length === 0);
    } catch {
      // The stream has ended. If it failed, the leases of the unread messages will expire.
    } finally {
      attempt.end();
    }
  }

  private received(leased: LeasedMessage): ReceivedMessage {
    const { nodes } = this;
    const { group } = this.self;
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
}
