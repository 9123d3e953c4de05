import { toBinary } from "@bufbuild/protobuf";
import { Code } from "@connectrpc/connect";
import { Attempt, StreamEnded } from "./attempt.js";
import {
  Broker,
  type PublishRequest,
  PublishRequestSchema,
  type PublishStreamResponse,
} from "./contract/broker_pb.js";
import { BrokerError } from "./errors.js";
import { Receipt, UnreadFailures } from "./failures.js";
import type { Nodes } from "./nodes.js";
import type { PublishOptions } from "./options.js";
import { type Frame, Outbox } from "./outbox.js";
import type { Requests } from "./requests.js";
import { LONGEST_PAUSE_MILLIS, pause, Retries } from "./retries.js";

/** Limits the total size of in-flight messages. */
const WINDOW_BYTES = 10 << 20;

/** Fits the highest configurable body size limit, and headers. A larger message would break the stream. */
const MESSAGE_BYTES = (8 << 20) + (64 << 10);

/** Limits the total size of unfinished `Client.publish` calls, which cannot block their caller. */
const BACKLOG_BYTES = 256 << 20;

/**
 * The minimum size charged per message against the byte limits. This caps the number of messages at
 * 5,120 in flight and 256 per frame.
 */
const LEAST_BYTES = 2 << 10;

/**
 * Added for each message of an append, so that a frame of tiny messages stays within a node's
 * 10,000 messages.
 */
const APPENDED_BYTES = 64;

/** How often a publisher with unfinished messages checks their deadlines and retry delays. */
const TICK_MILLIS = 20;

/** Limits how often an unavailable shard makes a publisher try another node. */
const FAILOVER_INTERVAL_MILLIS = 2_000;

/** Applies instead while the node stores other messages, which a switch would resend. */
const SERVED_FAILOVER_INTERVAL_MILLIS = 15_000;

const PROBE_MILLIS = 2_000;

/** How long after a node's silence a broken stream returns to its own node first. */
const SILENCE_MEMORY_MILLIS = 60_000;

/** While memory is short, paused messages fail after this share of the timeout. */
const STALLED_SHARE = 1 / 6;

const RESULTS_HEADER = "publish-results";

/**
 * To switch to the leader without resending, a publisher stops sending until all results have
 * arrived. These values limit how long and how often it waits.
 */
const LEADER_WAIT_MILLIS = 500;
const LEADER_WAIT_INTERVAL_MILLIS = 10_000;

function tooLarge(bytes: number): string {
  return `the message has ${bytes} bytes, more than any node accepts (${MESSAGE_BYTES}); send less data`;
}

function bytesOf(request: PublishRequest): number {
  const withoutBody = toBinary(PublishRequestSchema, { ...request, body: new Uint8Array() });
  const appended = (request.append?.messages.length ?? 0) * APPENDED_BYTES;
  return Math.max(withoutBody.length + request.body.length + appended, LEAST_BYTES);
}

/**
 * A publish stream. Messages published while a frame is being written are sent together in the next frame, so batching
 * adds no delay. If a node fails, all in-flight messages are resent to the next node, in order, and are still published
 * exactly once:
 *
 *     const { id } = await publisher.publish("orders", "hello");
 *     console.log(await id);
 *
 * Messages of one subject are assigned IDs in call order, also if a node rejects messages temporarily (for example,
 * with QUOTA_EXCEEDED). A message that times out does not affect later messages.
 */
export class Publisher {
  private readonly outbox = new Outbox();
  private attempt: Attempt | undefined;
  private retries: Retries;
  /** The size of the largest frame since the stream was last idle. */
  private largestBytes = 0;
  private wake = () => {};
  private ticker: ReturnType<typeof setTimeout> | undefined;
  private failedOverAt = -Infinity;
  private storedAt = -Infinity;
  private silentAt = -Infinity;
  private waitsUntil = -Infinity;
  /** Whether a node has accepted the current stream. */
  private accepted = false;
  /** Whether a probe has ended the current stream. */
  private moves = false;
  private running = false;
  private closing = false;
  private closed = false;
  private readonly failures = new UnreadFailures();

  /**
   * The number of bytes in use in the in-flight window. Only one caller acquires capacity at a
   * time.
   */
  private takenBytes = 0;
  private isBlocked = false;
  private turn = Promise.resolve();
  private onFreed = () => {};

  constructor(
    private readonly nodes: Nodes,
    private readonly requests: Requests,
    private readonly onClose: () => void,
  ) {
    this.retries = new Retries(nodes);
  }

  /**
   * Waits until all messages have been acknowledged or have failed. If messages have failed whose
   * `id` was not awaited, rejects with the first error and their count. Each failure is reported once.
   */
  async flush(): Promise<void> {
    await this.take(WINDOW_BYTES);
    this.free(WINDOW_BYTES);
    this.failures.report();
  }

  /** Flushes the publisher and closes the stream, even if flushing rejects. */
  async close(): Promise<void> {
    this.closing = true;
    await this.take(WINDOW_BYTES);
    this.closed = true;
    this.attempt?.end();
    this.free(WINDOW_BYTES);
    this.onClose();
    this.failures.report();
  }

  /**
   * Publishes one message without waiting for the response. It waits only while 10 MiB or 5,120 messages are in flight.
   * The `id` promise resolves or rejects as in `Client.publish`. If it is not awaited, `flush` or `close` reports
   * its failure.
   */
  async publish(
    subject: string,
    body: Uint8Array | string,
    options: PublishOptions = {},
  ): Promise<{ readonly id: Promise<number> }> {
    const request = this.requests.build(subject, body, options);
    const bytes = bytesOf(request);
    if (bytes > MESSAGE_BYTES) {
      throw new RangeError(tooLarge(bytes));
    }
    await this.take(bytes);
    if (this.closed) {
      this.free(bytes);
      throw new Error("the publisher is closed");
    }
    const id = new Receipt((resolve, reject) => this.add(request, bytes, resolve, reject));
    this.failures.watch(id);
    return { id };
  }

  /**
   * Implements `Client.publish` and `append`. It bypasses the window, which a paused subject could fill.
   * @internal
   */
  call(request: PublishRequest, signal: AbortSignal | undefined): Promise<number> {
    signal?.throwIfAborted();
    this.outbox.holdsCalls = true;
    if (this.closing) {
      throw BrokerError.local(this.address, Code.Canceled, "the client is closed");
    }
    const bytes = bytesOf(request);
    if (bytes > MESSAGE_BYTES) {
      throw BrokerError.local(this.address, Code.ResourceExhausted, tooLarge(bytes));
    }
    if (this.takenBytes + bytes > BACKLOG_BYTES) {
      const text =
        `unfinished publishes would total ${this.takenBytes + bytes} bytes, the limit is ${BACKLOG_BYTES}; ` +
        "await earlier publishes, or use client.publisher()";
      throw BrokerError.local(this.address, Code.ResourceExhausted, text);
    }
    this.takenBytes += bytes;
    return new Promise((resolve, reject) => this.add(request, bytes, resolve, reject, signal));
  }

  private get address(): string {
    return (this.attempt?.node ?? this.nodes.current).address;
  }

  private take(bytes: number): Promise<void> {
    this.turn = this.turn.then(async () => {
      while (this.takenBytes + bytes > WINDOW_BYTES) {
        this.isBlocked = bytes < WINDOW_BYTES; // a flush takes the whole window
        await new Promise<void>((resolve) => (this.onFreed = resolve));
        this.isBlocked = false;
      }
      this.takenBytes += bytes;
    });
    return this.turn;
  }

  private free(bytes: number): void {
    this.takenBytes -= bytes;
    this.onFreed();
  }

  private add(
    request: PublishRequest,
    bytes: number,
    resolve: (id: number) => void,
    reject: (failure: unknown) => void,
    signal?: AbortSignal,
  ): void {
    const giveUpAt = performance.now() + this.nodes.timeoutMillis;
    const message = this.outbox.add(request, bytes, giveUpAt, (result) => {
      signal?.removeEventListener("abort", withdraw);
      this.free(bytes);
      typeof result === "number" ? resolve(result) : reject(result);
    });
    const withdraw = () => {
      reject(signal?.reason);
      this.outbox.finish(message, 0);
    };
    signal?.addEventListener("abort", withdraw);
    this.notify();
    if (!this.running) {
      void this.run();
    }
  }

  /** Wakes the writer, now and at the next tick. */
  private notify(): void {
    if (this.outbox.pending.size > 0) {
      this.wake();
      this.ticker ??= setTimeout(() => this.tick(performance.now()), TICK_MILLIS);
    }
  }

  private tick(now: number): void {
    this.outbox.expire(now, this.address);
    if (this.isBlocked || this.takenBytes > 0.75 * BACKLOG_BYTES) {
      this.outbox.shed(now + (1 - STALLED_SHARE) * this.nodes.timeoutMillis, this.address);
    }
    this.ticker = undefined;
    this.notify();
  }

  /** Keeps reopening the stream while there are messages to send. */
  private async run(): Promise<void> {
    this.running = true;
    this.retries = new Retries(this.nodes);
    while (this.outbox.pending.size > 0) {
      const began = performance.now();
      const failure = await this.stream();
      if (failure && !this.outbox.rejectFrame(failure)) {
        await pause(this.onBroken(failure, began));
      }
    }
    this.running = false;
  }

  /** Handles a broken stream, and returns how long to wait before the next stream. */
  private onBroken(failure: BrokerError, began: number): number {
    const now = performance.now();
    const blamesMessage = this.outbox.onBroken(failure, this.accepted);
    if (failure.code === Code.DeadlineExceeded) {
      this.silentAt = now;
    } else if (
      blamesMessage ||
      this.outbox.hasStored ||
      (this.accepted && now - began > LONGEST_PAUSE_MILLIS)
    ) {
      this.retries = new Retries(this.nodes); // this is a new outage
      if (now - this.silentAt < SILENCE_MEMORY_MILLIS) {
        this.nodes.prefer(this.address);
      }
    }
    let millis = this.retries.pauseAfter(failure);
    if (failure.isOutage && !this.accepted) {
      millis = Math.max(0, millis - (now - began)); // the time spent connecting counts as backoff
    }
    if ((this.retries.mayRetry(failure) || this.outbox.hasStored) && !this.retries.shouldFailFast) {
      return millis;
    }
    this.outbox.failAll(failure);
    this.retries = new Retries(this.nodes);
    return 0;
  }

  /**
   * Opens an empty stream to the next node, and moves there only if it responds, because a frozen
   * node would delay the other shards' messages.
   */
  private async probe(from: Attempt): Promise<void> {
    const method = Broker.method.publishStream;
    const probe = new Attempt(this.nodes, this.nodes.current, method, from.signal);
    probe.limit(PROBE_MILLIS);
    const outcome = await probe
      .open(method, (async function* () {})())
      .then((next) => next())
      .catch((cause: unknown) => cause);
    probe.end();
    if (outcome instanceof StreamEnded && !from.signal.aborted) {
      this.nodes.prefer(probe.node.address);
      this.moves = true;
      from.cancel();
    } else {
      this.silentAt = performance.now();
      this.nodes.leave(probe.node);
    }
  }

  /**
   * Sends all unacknowledged and new messages to a node until the stream breaks, and resolves to
   * the error. Resolves to undefined if the publisher is switching nodes or is idle.
   */
  private async stream(): Promise<BrokerError | undefined> {
    const method = Broker.method.publishStream;
    const attempt = (this.attempt = new Attempt(this.nodes, this.nodes.toPublishAt, method));
    try {
      this.outbox.rewind();
      this.largestBytes = 0;
      this.accepted = this.moves = false;
      this.waitsUntil = -Infinity;
      this.watch(true);
      await attempt.run(() => attempt.node.connect()); // until then, messages can be withdrawn
      const headers = { [RESULTS_HEADER]: "unordered" };
      const next = await attempt.open(method, this.frames(attempt.signal), headers);
      this.accepted = !!attempt.headers?.has(RESULTS_HEADER);
      while (!this.settle(await next(), attempt)) {
        this.watch();
        this.notify();
      }
      return undefined;
    } catch (cause) {
      const isIdle = this.outbox.pending.size === 0 && !attempt.signal.aborted;
      return this.closed || this.moves || isIdle ? undefined : attempt.failed(cause);
    } finally {
      attempt.end();
      this.wake();
    }
  }

  /**
   * Yields a frame each time the stream has written the previous frame. Meanwhile, new messages accumulate for the next
   * frame.
   */
  private async *frames(ended: AbortSignal): AsyncGenerator<Frame> {
    while (!ended.aborted) {
      const frame = performance.now() < this.waitsUntil ? undefined : this.nextFrame();
      if (frame?.bytes) {
        yield frame;
      } else {
        await new Promise<void>((resolve) => (this.wake = resolve));
      }
    }
  }

  private nextFrame(): Frame {
    const owesAnswer = this.outbox.inFlight.size > 0;
    const frame = this.outbox.nextFrame(performance.now());
    this.largestBytes = Math.max(owesAnswer ? this.largestBytes : 0, frame.bytes);
    if (!owesAnswer) {
      this.watch();
    }
    return frame;
  }

  /** Restarts the timer that cancels the stream when a response is overdue. */
  private watch(owesAnswer = this.outbox.inFlight.size > 0): void {
    const millis = this.retries.allowanceMillis(this.largestBytes);
    this.attempt?.limit(owesAnswer ? Math.min(millis, this.nodes.timeoutMillis) : undefined);
  }

  /** Applies a response, and returns whether to continue on the leader. */
  private settle({ results, leader, throttled }: PublishStreamResponse, attempt: Attempt): boolean {
    attempt.report(results.length);
    this.retries.timeouts = 0;
    this.accepted = true;
    this.outbox.failure = undefined;
    const now = performance.now();
    if (throttled) {
      this.outbox.postpone(now + this.nodes.timeoutMillis);
    }
    let outage, rejection;
    for (const result of results) {
      const failure = result.error && BrokerError.refusal(result.error, this.address);
      this.outbox.settle(result, failure, now);
      if (!failure) {
        this.storedAt = now;
      } else if (!failure.isOutage) {
        rejection ??= failure;
      } else if (this.mayFailOver(now)) {
        this.failedOverAt = now;
        outage = failure;
      }
    }
    if (outage ?? rejection) {
      attempt.report(0, outage ?? rejection);
    }
    if (outage) {
      this.nodes.prefer(this.address);
      void this.probe(attempt);
    }
    const follows = leader !== this.address && this.nodes.follow(leader);
    if (follows && now - this.waitsUntil >= LEADER_WAIT_INTERVAL_MILLIS) {
      this.waitsUntil = now + LEADER_WAIT_MILLIS;
    }
    return follows && this.outbox.inFlight.size === 0;
  }

  private mayFailOver(now: number): boolean {
    const isServed = now - this.storedAt < FAILOVER_INTERVAL_MILLIS;
    const interval = isServed ? SERVED_FAILOVER_INTERVAL_MILLIS : FAILOVER_INTERVAL_MILLIS;
    return now - this.failedOverAt >= interval;
  }
}
