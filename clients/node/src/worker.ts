import { create, type DescMethod } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { Attempt } from "./attempt.js";
import { Batches, type Run } from "./batches.js";
import {
  Settlement_Action as Action,
  type ConsumeResponse,
  type Worker as Self,
  type Settlement,
  type SettleResult,
  WorkerSchema,
} from "./contract/broker_pb.js";
import { type Delivery, groupMessageOf, type Handler, settlementOf } from "./delivery.js";
import { BrokerError } from "./errors.js";
import type { Node, Nodes } from "./nodes.js";
import type { ConsumeOptions } from "./options.js";
import { randomId } from "./requests.js";
import { LONGEST_PAUSE_MILLIS, pause, Retries } from "./retries.js";
import { ALL_STUCK, Warnings } from "./warnings.js";

const FATAL = [Code.InvalidArgument, Code.NotFound, Code.PermissionDenied, Code.Unauthenticated];

/** The maximum reconnect delay while the worker holds leases on unfinished work. */
const URGENT_PAUSE_MILLIS = 250;

/** Delivers a group's messages to a handler over a series of streams. Subclasses send the settlements. */
export abstract class Worker {
  protected readonly batches: Batches;
  /** A single timer for all leases, which avoids the cost of a timer per message. */
  private ticks: ReturnType<typeof setInterval> | undefined;
  private attempt: Attempt | undefined;
  private onChange = () => {};
  private readonly concurrency: number;
  private readonly drainMillis: number;
  /** The error to report once the worker has drained. */
  private failure: Error | undefined;
  private readonly session = randomId();
  private reconnects = 0;
  /** Aborts if draining takes too long. */
  private readonly overdue = new AbortController();
  private deadline: ReturnType<typeof setTimeout> | undefined;

  /**
   * @param name a human-readable worker name; if empty, the worker's address is used
   * @param reports whether the worker can report handler starts and stuck handlers, which
   *   requires a request stream
   */
  constructor(
    protected readonly nodes: Nodes,
    protected readonly group: string,
    private readonly name: string,
    reports: boolean,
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
    // Validate the handler, because every message would otherwise fail and be dead-lettered.
    if (typeof handler !== "function") {
      throw new TypeError(`the handler is of type ${typeof handler}; pass a function`);
    }
    const { handlerTimeoutMillis = 3_600_000, onWarning = console.warn } = options;
    if (!(handlerTimeoutMillis > 0)) {
      throw new RangeError(`handlerTimeoutMillis is ${handlerTimeoutMillis}; it must be positive`);
    }
    const warnings = new Warnings(group, onWarning);
    this.batches = new Batches(
      this.concurrency,
      handlerTimeoutMillis,
      this.drainMillis,
      reports,
      warnings,
    );
  }

  protected abstract readonly method: DescMethod;

  /** Consumes from one node. Resolves when the worker has drained, and rejects when the stream breaks. */
  protected abstract workAt(attempt: Attempt, self: Self, firstFrameMillis: number): Promise<void>;

  /**
   * Stops passing messages to the handler. The worker terminates once all settlements are
   * confirmed, or after the drain timeout.
   */
  readonly drain = (): void => {
    this.batches.drain();
    this.deadline ??= setTimeout(() => {
      const text = "the worker did not drain in time; its messages may be delivered again";
      const late = new ConnectError(text, Code.DeadlineExceeded);
      this.overdue.abort(new BrokerError(this.nodes.current.address, late));
    }, this.drainMillis);
    this.changed();
  };

  async run(): Promise<void> {
    const { signal } = this.options;
    signal?.addEventListener("abort", this.drain);
    this.restartTicks();
    try {
      if (!signal?.aborted) {
        await this.search();
      }
      if (this.failure !== undefined) {
        throw this.failure;
      }
    } catch (cause) {
      throw this.failure ?? cause; // a drain error must not hide the reason for draining
    } finally {
      signal?.removeEventListener("abort", this.drain);
      clearTimeout(this.deadline);
      clearInterval(this.ticks);
      this.batches.stop();
    }
  }

  private restartTicks(): void {
    clearInterval(this.ticks);
    this.ticks = setInterval(() => {
      const now = performance.now();
      this.batches.tick(now);
      if (!this.batches.draining && this.batches.allHung(now)) {
        const stuck = new ConnectError(ALL_STUCK, Code.Aborted);
        this.failure = new BrokerError(this.nodes.current.address, stuck);
        this.drain();
      }
      if (this.batches.mustMove(now)) {
        this.attempt?.expire();
      }
      this.onChange();
    }, this.batches.tickMillis);
  }

  /**
   * Reopens the stream whenever it fails. After the first successful connection, retries continue
   * indefinitely unless a node rejects the worker.
   */
  private async search(): Promise<void> {
    let retries = new Retries(this.nodes);
    let accepted = false;
    while (!this.batches.isDrained) {
      const attempt = new Attempt(this.nodes, this.nodes.current, this.method, this.overdue.signal);
      this.attempt = attempt;
      const held = this.batches.resume(performance.now());
      const { group, name, concurrency, session } = this;
      const self = { group, name, concurrency, session, reconnects: this.reconnects++ };
      let failure: BrokerError;
      try {
        return await this.workAt(
          attempt,
          create(WorkerSchema, { ...self, held, reportsStart: this.batches.reports }),
          Math.min(retries.allowanceMillis(), this.nodes.timeoutMillis),
        );
      } catch (cause) {
        failure = attempt.failed(cause);
        if (this.batches.connected) {
          accepted = true;
          retries = new Retries(this.nodes);
        }
      } finally {
        attempt.end();
        this.batches.connected = false;
        this.changed();
      }
      let millis = retries.pauseAfter(failure);
      if (!retries.mayRetry(failure)) {
        if (FATAL.includes(failure.code)) {
          throw failure;
        }
        this.nodes.leave(attempt.node);
        millis = LONGEST_PAUSE_MILLIS;
      }
      const late = !accepted && millis >= retries.leftMillis;
      if (retries.shouldFailFast || late) {
        throw failure;
      }
      if (this.batches.isUrgent(performance.now())) {
        millis = Math.min(millis, URGENT_PAUSE_MILLIS);
      }
      await pause(millis, this.overdue.signal);
    }
  }

  protected receive(frame: ConsumeResponse, attempt: Attempt): void {
    const { batches, results, status } = frame;
    attempt.limit(this.nodes.silenceMillis);
    attempt.report(batches.reduce((count, batch) => count + batch.messages.length, 0));
    const { tickMillis } = this.batches;
    this.batches.receive(frame, performance.now());
    if (this.batches.tickMillis !== tickMillis) {
      this.restartTicks();
    }
    this.answer(results, attempt.node);
    if (status !== undefined) {
      // Run the callback in a microtask, so that an exception in it cannot fail the stream.
      queueMicrotask(() => this.options.onStatus?.(status));
    }
    this.changed();
  }

  protected answer(results: readonly SettleResult[], node: Node): void {
    const now = performance.now();
    for (const result of results) {
      this.batches.answer(result, now);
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

  /** Starts any runnable handlers and triggers pending sends. */
  private changed(now = performance.now()): void {
    for (let run; (run = this.batches.start(now)) !== undefined;) {
      void this.handle(run);
    }
    this.onChange();
  }

  protected invoke(handler: Handler, message: Delivery): unknown {
    return handler(message);
  }

  private async handle(run: Run): Promise<void> {
    const lease = run.message.lease!;
    let chosen: Settlement | undefined;
    const message: Delivery = {
      ...groupMessageOf(run.message),
      // Node.js creates the signal on first access, which costs more than a fast handler.
      get signal() {
        return run.stop.signal;
      },
      retry: (reason, millis) => void (chosen = settlementOf(lease, Action.RETRY, millis, reason)),
      release: (millis) => void (chosen = settlementOf(lease, Action.RELEASE, millis)),
      deadLetter: (reason) => void (chosen = settlementOf(lease, Action.DEAD_LETTER, 0, reason)),
    };
    try {
      // Call asynchronously, or the stack would grow with each handler that throws synchronously.
      if (isLazy(await Promise.resolve(message).then((m) => this.invoke(this.handler, m)))) {
        // Release instead of retrying: an invalid handler always fails, so retries would eventually
        // dead-letter every message in the group.
        message.release();
        this.failure = new TypeError(
          "the handler returned a generator or an observable, whose code would never run; return a promise",
        );
        this.drain();
      }
    } catch (error) {
      chosen ??= settlementOf(lease, Action.RETRY, 0, textOf(error));
      if (!message.signal.aborted) {
        queueMicrotask(() => (this.options.onFailure ?? warn)(error, message));
      }
    }
    const now = performance.now();
    this.batches.finish(run, chosen ?? settlementOf(lease, Action.ACK), now);
    this.changed(now);
  }
}

/** Describes a thrown value, even if the value cannot be converted to a string. */
function textOf(error: unknown): string {
  try {
    return String(error);
  } catch {
    return "the handler threw a value with no string representation";
  }
}

/** Returns whether a handler's result represents work that begins only when it is iterated or subscribed to. */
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
