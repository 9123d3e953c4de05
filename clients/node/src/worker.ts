import { create, type DescMethod } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { Attempt } from "./attempt.js";
import { Batches } from "./batches.js";
import {
  Settlement_Action as Action,
  type ConsumeResponse,
  type LeasedMessage,
  type Worker as Self,
  type Settlement,
  type SettleResult,
  WorkerSchema,
} from "./contract/broker_pb.js";
import { type Delivery, type Handler, settlementOf } from "./delivery.js";
import { BrokerError } from "./errors.js";
import { messageOf } from "./message.js";
import type { Node, Nodes } from "./nodes.js";
import type { ConsumeOptions } from "./options.js";
import { LONGEST_PAUSE_MILLIS, pause, Retries } from "./retries.js";

const FATAL = [Code.InvalidArgument, Code.NotFound, Code.PermissionDenied, Code.Unauthenticated];

/** Passes the messages of a group to a handler, over a series of streams. Subclasses send the settlements. */
export abstract class Worker {
  protected readonly batches = new Batches();
  protected handling = 0;
  /** Whether the current stream has had a frame. */
  protected connected = false;
  private onChange = () => {};
  private readonly concurrency: number;
  private readonly drainMillis: number;
  /** Why the handler cannot work. */
  private mistake: Error | undefined;
  private readonly session = crypto.getRandomValues(new BigUint64Array(1))[0]! | 1n;
  private reconnects = 0;
  /** Aborts if draining takes too long. */
  private readonly overdue = new AbortController();
  private deadline: ReturnType<typeof setTimeout> | undefined;

  /** @param name identifies the worker for people; empty: its address */
  constructor(
    protected readonly nodes: Nodes,
    protected readonly group: string,
    private readonly name: string,
    private readonly handler: Handler,
    private readonly options: ConsumeOptions,
  ) {
    this.concurrency = options.concurrency ?? 1;
    if (!(
      Number.isInteger(this.concurrency) &&
      this.concurrency >= 1 &&
      this.concurrency <= 10_000
    )) {
      throw new RangeError(`concurrency is ${this.concurrency}; it must be 1 to 10000`);
    }
    this.drainMillis = options.drainTimeoutMillis ?? 30_000;
    if (!(this.drainMillis > 0 && this.drainMillis < 2 ** 31)) {
      throw new RangeError(
        `drainTimeoutMillis is ${this.drainMillis}; it must be 1 to ${2 ** 31 - 1}`,
      );
    }
    // A promise passes its value on if what it should call is missing, which would acknowledge every message.
    if (typeof handler !== "function") {
      throw new TypeError(`the handler is of type ${typeof handler}; give a function`);
    }
  }

  protected abstract readonly method: DescMethod;

  /** Works at one node. Resolves when the worker has drained, and rejects when the stream breaks. */
  protected abstract workAt(attempt: Attempt, self: Self, firstFrameMillis: number): Promise<void>;

  /** Starts no further message. The worker ends when all settlements have results, or after the drain timeout. */
  readonly drain = (): void => {
    this.batches.drain();
    this.deadline ??= setTimeout(() => {
      const text = "the worker has not drained in time; its messages may be delivered again";
      const late = new ConnectError(text, Code.DeadlineExceeded);
      this.overdue.abort(new BrokerError(this.nodes.current.address, late));
    }, this.drainMillis);
    this.changed();
  };

  async run(): Promise<void> {
    const { signal } = this.options;
    signal?.addEventListener("abort", this.drain);
    try {
      if (!signal?.aborted) {
        await this.search();
      }
      if (this.mistake !== undefined) {
        throw this.mistake;
      }
    } finally {
      signal?.removeEventListener("abort", this.drain);
      clearTimeout(this.deadline);
      this.batches.loseAll();
    }
  }

  /** Opens one stream after another. Once a node has accepted the worker, only a refusal ends the search. */
  private async search(): Promise<void> {
    let retries = new Retries(this.nodes);
    let accepted = false;
    while (!this.batches.isDrained) {
      const attempt = new Attempt(this.nodes, this.nodes.current, this.method, this.overdue.signal);
      const { group, name, concurrency, session } = this;
      const self = { group, name, concurrency, session, reconnects: this.reconnects++ };
      let failure: BrokerError;
      try {
        return await this.workAt(
          attempt,
          create(WorkerSchema, { ...self, held: this.batches.resume() }),
          Math.min(retries.allowanceMillis(), this.nodes.timeoutMillis),
        );
      } catch (cause) {
        failure = attempt.failed(cause);
        if (this.connected) {
          accepted = true;
          retries = new Retries(this.nodes);
        }
      } finally {
        attempt.end();
        this.connected = false;
        this.changed();
      }
      let millis = retries.pauseAfter(failure);
      if (!failure.isTransient) {
        this.nodes.leave(attempt.node);
        millis = LONGEST_PAUSE_MILLIS;
      }
      const late = !accepted && millis >= retries.leftMillis;
      if (FATAL.includes(failure.code) || retries.isHopeless || late) {
        throw failure;
      }
      await pause(millis, this.overdue.signal);
    }
  }

  protected receive({ batches, lost, results, status }: ConsumeResponse, attempt: Attempt): void {
    attempt.limit(this.nodes.silenceMillis);
    attempt.report(batches.reduce((count, batch) => count + batch.messages.length, 0));
    this.connected = true;
    batches.forEach((batch) => this.batches.add(batch));
    lost.forEach((token) => this.batches.lose(token));
    this.answer(results, attempt.node);
    if (status !== undefined) {
      // An exception of the callback is the program's own, not a failure of the stream.
      queueMicrotask(() => this.options.onStatus?.(status));
    }
    this.changed();
  }

  protected answer(results: readonly SettleResult[], node: Node): void {
    for (const result of results) {
      this.batches.answer(result);
      if (result.error !== undefined) {
        const error = BrokerError.refusal(result.error, node.address);
        this.nodes.report(node, {
          method: "Settle",
          node: node.address,
          count: 0,
          millis: 0,
          error,
        });
      }
    }
  }

  /** Resolves when there may be something new to send. Only one caller may wait. */
  protected nextChange(): Promise<void> {
    return new Promise((resolve) => (this.onChange = resolve));
  }

  /** Starts and sends what has become possible. */
  private changed(): void {
    while (this.connected && this.handling < this.concurrency) {
      const next = this.batches.start();
      if (next === undefined) {
        break;
      }
      this.handling++;
      void this.handle(...next);
    }
    this.onChange();
  }

  private async handle(leased: LeasedMessage, signal: AbortSignal): Promise<void> {
    const lease = leased.lease!;
    let chosen: Settlement | undefined;
    const message: Delivery = {
      ...messageOf(leased.message!),
      attempt: lease.attempt,
      lastFailure: leased.lastFailure,
      signal,
      retry: (reason, millis) => void (chosen = settlementOf(lease, Action.RETRY, millis, reason)),
      release: (millis) => void (chosen = settlementOf(lease, Action.RELEASE, millis)),
      deadLetter: (reason) => void (chosen = settlementOf(lease, Action.DEAD_LETTER, 0, reason)),
      extend: (millis) => {
        this.batches.extend(settlementOf(lease, Action.EXTEND, millis));
        this.onChange();
      },
    };
    try {
      // Not on this stack, which would grow with each handler that throws at once.
      if (isLazy(await Promise.resolve(message).then(this.handler))) {
        // A retry would fail again, until all messages of the group are dead letters.
        message.release();
        this.mistake = new TypeError(
          "the handler returned a generator or an observable, whose code would never run; return a promise",
        );
        this.drain();
      }
    } catch (error) {
      chosen ??= settlementOf(lease, Action.RETRY, 0, String(error));
      queueMicrotask(() => (this.options.onFailure ?? warn)(error, message));
    }
    this.handling--;
    this.batches.finish(chosen ?? settlementOf(lease, Action.ACK));
    this.changed();
  }
}

/** Returns whether a handler's result stands for work that begins only when it is iterated or subscribed to. */
function isLazy(result: unknown): boolean {
  const {
    [Symbol.toStringTag]: tag,
    subscribe,
    pipe,
  } = Object(result) as Record<PropertyKey, unknown>;
  return (
    tag === "Generator" ||
    tag === "AsyncGenerator" ||
    (typeof subscribe === "function" && typeof pipe === "function")
  );
}

function warn(error: unknown, { subject, id, attempt }: Delivery): void {
  console.warn("the handler failed: subject=%s id=%d attempt=%d", subject, id, attempt, error);
}
