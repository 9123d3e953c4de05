import { toBinary } from "@bufbuild/protobuf";
import { Code } from "@connectrpc/connect";
import { Attempt } from "./attempt.js";
import {
  Broker,
  type PublishRequest,
  PublishRequestSchema,
  type PublishResult,
} from "./contract/broker_pb.js";
import { BrokerError } from "./errors.js";
import { Receipt, UnreadFailures } from "./failures.js";
import { numberOf } from "./message.js";
import type { Node, Nodes } from "./nodes.js";
import type { PublishOptions } from "./options.js";
import type { Requests } from "./requests.js";
import { ATTEMPT_MILLIS, LONGEST_PAUSE_MILLIS, pause, Retries } from "./retries.js";

/**
 * Limits the total size of in-flight messages. It is also the client-side size limit for one
 * message: no node accepts a larger message, and sending it could break the stream.
 */
const WINDOW_BYTES = 10 << 20;

/** Limits the total message size per frame. A larger message gets its own frame. */
const FRAME_BYTES = 512 << 10;

/**
 * The minimum size charged per message against the byte limits. This caps the number of messages at
 * 5,120 in flight and 256 per frame.
 */
const LEAST_BYTES = 2 << 10;

interface Pending {
  readonly request: PublishRequest;
  readonly sequence: number;
  readonly bytes: number;
  readonly giveUpAt: number;
  readonly resolve: (id: number) => void;
  readonly reject: (failure: BrokerError) => void;
}

function isOverdue(message: Pending): boolean {
  return performance.now() > message.giveUpAt;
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
 * with TOO_MANY_PENDING). A message that times out does not affect later messages.
 */
export class Publisher {
  /** The in-flight messages in send order; responses arrive in the same order. */
  private unanswered: Pending[] = [];
  /**
   * The temporarily rejected messages. The node also rejects later messages on their subjects, and
   * ends the stream after the retry delay.
   */
  private readonly rejected: Pending[] = [];
  private sequence = 0;
  /** The number of in-flight messages sent on the current stream. */
  private sent = 0;
  private attempt: Attempt | undefined;
  private retries: Retries;
  /** The size of the largest frame sent on the current stream. */
  private largestBytes = 0;
  private onAdded = () => {};
  /**
   * Whether the stream should close after its last response, so that the publisher can switch to
   * the leader.
   */
  private moving = false;
  /** Whether the current stream has received a response. */
  private accepted = false;
  private running = false;
  private closed = false;
  private readonly failures = new UnreadFailures();

  /**
   * The number of bytes in use in the in-flight window. Only one caller acquires capacity at a
   * time.
   */
  private takenBytes = 0;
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
    const size = toBinary(PublishRequestSchema, request).length;
    if (size > WINDOW_BYTES) {
      throw new RangeError(`the message has ${size} bytes, more than any node accepts`);
    }
    const bytes = Math.max(size, LEAST_BYTES);
    await this.take(bytes);
    if (this.closed) {
      this.free(bytes);
      throw new Error("the publisher is closed");
    }
    const id = new Receipt((resolve, reject) => {
      const giveUpAt = performance.now() + this.nodes.timeoutMillis;
      this.add([{ request, sequence: this.sequence++, bytes, giveUpAt, resolve, reject }]);
    });
    this.failures.watch(id);
    return { id };
  }

  private take(bytes: number): Promise<void> {
    this.turn = this.turn.then(async () => {
      while (this.takenBytes + bytes > WINDOW_BYTES) {
        await new Promise<void>((resolve) => (this.onFreed = resolve));
      }
      this.takenBytes += bytes;
    });
    return this.turn;
  }

  private free(bytes: number): void {
    this.takenBytes -= bytes;
    this.onFreed();
  }

  private add(messages: readonly Pending[]): void {
    this.unanswered.push(...messages);
    if (this.running) {
      this.onAdded();
    } else {
      void this.run();
    }
  }

  /** Keeps reopening the stream until it fails with no messages in flight. */
  private async run(): Promise<void> {
    this.running = true;
    this.retries = new Retries(this.nodes);
    while (this.unanswered.length > 0) {
      const node = this.nodes.toPublishAt;
      const began = performance.now();
      const failure = await this.publishAt(node);
      if (failure === undefined) {
        continue;
      }
      if (
        this.nodes.answered &&
        performance.now() - began > LONGEST_PAUSE_MILLIS &&
        failure.code !== Code.DeadlineExceeded
      ) {
        // Reset the backoff, because the stream stayed open for longer than the maximum retry
        // delay.
        this.retries = new Retries(this.nodes);
      }
      const millis = this.retries.pauseAfter(failure);
      this.requeue(failure, this.retries.shouldFailFast);
      if (this.retries.shouldFailFast) {
        this.retries = new Retries(this.nodes);
      }
      await pause(millis);
    }
    this.running = false;
  }

  /**
   * Sends all unacknowledged and new messages to a node until the stream breaks, and resolves to
   * the error. Resolves to undefined if the publisher is switching to the leader or is closed.
   */
  private async publishAt(node: Node): Promise<BrokerError | undefined> {
    const attempt = (this.attempt = new Attempt(this.nodes, node, Broker.method.publishStream));
    try {
      this.unanswered.push(...this.rejected.splice(0));
      this.unanswered.sort((a, b) => a.sequence - b.sequence);
      this.largestBytes = 0;
      this.accepted = false;
      this.watch(true);
      const next = await attempt.open(Broker.method.publishStream, this.frames(attempt.signal));
      for (;;) {
        const { results, leader } = await next();
        attempt.report(results.length);
        const outage = this.settle(results, node);
        if (outage !== undefined) {
          return attempt.failed(outage);
        }
        this.moving ||= leader !== node.address && this.nodes.follow(leader);
        // To preserve ordering, switch to the leader only after this node has responded to every
        // message.
        if (this.moving && this.sent === 0) {
          return undefined;
        }
      }
    } catch (cause) {
      return this.closed ? undefined : attempt.failed(cause);
    } finally {
      attempt.end();
      this.moving = false;
      this.onAdded();
    }
  }

  /**
   * Yields a frame each time the stream has written the previous frame. Meanwhile, new messages accumulate for the next
   * frame.
   */
  private async *frames(ended: AbortSignal): AsyncGenerator<{ messages: PublishRequest[] }> {
    while (!ended.aborted) {
      if (this.moving || this.sent === this.unanswered.length) {
        await new Promise<void>((resolve) => (this.onAdded = resolve));
      } else {
        yield { messages: this.nextFrame() };
      }
    }
  }

  private nextFrame(): PublishRequest[] {
    const messages: PublishRequest[] = [];
    let bytes = 0;
    for (let next = this.sent; next < this.unanswered.length; next++) {
      const message = this.unanswered[next]!;
      if (bytes + message.bytes > FRAME_BYTES && messages.length > 0) {
        break;
      }
      bytes += message.bytes;
      messages.push(message.request);
    }
    this.largestBytes = Math.max(this.largestBytes, bytes);
    const owesAnswer = this.sent > 0;
    this.sent += messages.length;
    if (!owesAnswer) {
      this.watch();
    }
    return messages;
  }

  /** Restarts the timer that cancels the stream when a response is overdue. */
  private watch(owesAnswer = this.sent > 0): void {
    this.attempt?.limit(owesAnswer ? this.allowanceMillis() : undefined);
  }

  /**
   * Returns how long to wait for the next response. The wait may exceed the normal attempt timeout,
   * but only until the oldest message's deadline.
   */
  private allowanceMillis(): number {
    const usual = Math.min(ATTEMPT_MILLIS, this.nodes.timeoutMillis);
    const left = this.unanswered[0]!.giveUpAt - performance.now();
    return Math.max(usual, Math.min(this.retries.allowanceMillis(this.largestBytes), left));
  }

  /**
   * Completes the oldest messages with the responses, in order. If a message fails but might
   * succeed on another node, it keeps its queue position and the error is returned.
   */
  private settle(results: readonly PublishResult[], node: Node): BrokerError | undefined {
    this.retries.timeouts = 0;
    this.accepted = true;
    const answered = this.unanswered.splice(0, results.length);
    const elsewhere: Pending[] = [];
    let outage: BrokerError | undefined;
    for (const [i, message] of answered.entries()) {
      const { id, error } = results[i]!;
      if (error === undefined) {
        this.free(message.bytes);
        message.resolve(numberOf(id));
        continue;
      }
      const failure = BrokerError.refusal(error, node.address);
      if (failure.isOutage) {
        outage = failure;
        elsewhere.push(message);
      } else if (failure.isTransient && !isOverdue(message)) {
        if (this.rejected.push(message) === 1) {
          // Nodes before 1.2 do not end the stream, so do not wait for the next stream.
          setTimeout(() => this.add(this.rejected.splice(0)), failure.retryAfterMillis);
        }
      } else {
        this.fail(message, failure);
      }
    }
    this.unanswered.unshift(...elsewhere);
    this.sent -= results.length - elsewhere.length;
    this.watch();
    return outage;
  }

  /** Requeues all in-flight messages, except those that have failed. */
  private requeue(failure: BrokerError, failFast: boolean): void {
    this.sent = 0;
    if (failure.code === Code.Unauthenticated && !this.accepted) {
      // The current credential was rejected. An accepted stream's credential may have been replaced since.
      this.unanswered.splice(0).forEach((message) => this.fail(message, failure));
      return;
    }
    // A node rejects a whole frame only after responding to the earlier frames, so the first in-flight message is in
    // the rejected frame.
    const failed = failure.isTransient
      ? this.unanswered.filter((message) => failFast || isOverdue(message))
      : this.unanswered.slice(0, 1);
    this.unanswered = this.unanswered.filter((message) => !failed.includes(message));
    failed.forEach((message) => this.fail(message, failure));
  }

  private fail(message: Pending, failure: BrokerError): void {
    this.free(message.bytes);
    message.reject(failure);
  }
}
