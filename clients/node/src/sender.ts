import { Code } from "@connectrpc/connect";
import type { PublishRequest, PublishStreamResponse } from "./contract/broker_pb.js";
import type { Status } from "./contract/google/rpc/status_pb.js";
import type { BrokerError } from "./errors.js";
import { numberOf } from "./message.js";
import { ATTEMPT_MILLIS } from "./retries.js";

/** How often `advance` must be called while messages are unfinished. */
export const TICK = 25;

const FRAME_BYTES = 512 << 10;
const FRAME_MESSAGES = 256;
const SLOW_START_BYTES = 16 << 10;
const UNLIMITED_BYTES = 2 ** 40;
const WIDEN_INTERVAL = 250;
const SUSPECT_BYTES = 64 << 10;
const MAX_BROKEN_STREAMS = 4;
const MIN_RETRY_DELAY = 100;
const MAX_BACKOFF = 1_000;
const MOVE_INTERVAL = 1_000;
const DRAIN_TIMEOUT = 500;
const MIN_SILENCE = 1_500;
const SLOW_BYTES_PER_SECOND = 256 << 10;

/** The nodes and the current stream. No method may call the sender. */
export interface Link {
  open(): void;
  close(): void;
  report(failure: BrokerError): void;
  follow(leader: string): boolean;
  failOver(): void;
  decode(rejection: Status): BrokerError;
  localError(code: Code, text: string): BrokerError;
  nodeCount(): number;
  hasResponded(): boolean;
  newPublisherId(): bigint;
}

/** A message or an append that a sender has to finish. */
export class Outgoing {
  readonly subject: string;
  deadline = 0;
  isInFlight = false;
  isInDoubt = false;
  brokenStreams = 0;

  constructor(
    /** Undefined once the message is finished. */
    public request: PublishRequest | undefined,
    readonly bytes: number,
    /** Whether the timeout restarts while the stream is slow but makes progress. */
    readonly isStreamed: boolean,
    readonly onFinished: (result: number | BrokerError) => void,
  ) {
    this.subject = request?.append?.subject ?? request!.subject;
  }
}

export interface Frame {
  messages: PublishRequest[];
  resumedSubjects: string[];
  maxWaitMillis: number;
  publisher?: { id: bigint; epoch: number };
}

class Stream {
  readonly inFlight = new Map<number, Outgoing>();
  state: "closed" | "connecting" | "open" | "draining" = "closed";
  isAccepted = false;
  hasResponse = false;
  hasOutage = false;
  openedAt = 0;
  heardAt = 0;
  widenedAt = 0;
  drainUntil = 0;
  sequence = 0;
  sentBytes = 0;
  inFlightBytes = 0;
  largestFrameBytes = 0;
}

interface Pause {
  readonly failure: BrokerError;
  state: "waiting" | "due" | "probing";
}

const isTemporary = (failure: BrokerError) => failure.mayHaveHappened || failure.isTransient;
const subjectsOf = (all: Iterable<Outgoing>) => new Set(Array.from(all, (one) => one.subject));

/**
 * The publisher's state machine, which docs/design/publisher.md specifies. It has no I/O and no clock: the caller
 * reports an event, calls `advance`, and sends the result of `nextFrame` while the stream is writable. Times are in
 * milliseconds on a monotonic clock.
 */
export class Sender {
  // The unfinished messages, and those to consider for the next frame, both in call order.
  private readonly pending = new Set<Outgoing>();
  private unsent: Outgoing[] = [];
  private nextUnsent = 0;
  private mustRequeue = false;
  private readonly pauses = new Map<string, Pause>();

  private stream = new Stream();
  private publisherId = 0n;
  private epoch = 0;
  private limitBytes = UNLIMITED_BYTES;
  private frameMessages = FRAME_MESSAGES;
  private expireAt = Infinity;
  private retryAt = Infinity;
  private openAt = -Infinity;
  private moveAt = -Infinity;

  // The streams that have failed in a row.
  private lastFailure: BrokerError | undefined;
  private outages = 0;
  private silences = 0;
  private denials = 0;

  constructor(
    private readonly link: Link,
    private readonly timeout: number,
  ) {}

  get isIdle(): boolean {
    return this.pending.size === 0;
  }

  add(now: number, message: Outgoing): void {
    message.deadline = now + this.timeout;
    this.pending.add(message);
    this.unsent.push(message);
    this.expireAt = Math.min(this.expireAt, message.deadline);
  }

  /** Gives up on a message, unless it is finished. It is not sent afterwards. */
  fail(message: Outgoing, failure: BrokerError): void {
    this.finish(message, message.isInDoubt || message.isInFlight ? failure.inDoubt() : failure);
  }

  private finish(message: Outgoing, result: number | BrokerError): void {
    message.request = undefined;
    if (this.pending.delete(message)) {
      message.onFinished(result);
    }
  }

  /** Closes the stream and fails all messages. */
  failAll(failure: BrokerError): void {
    this.close();
    this.pending.forEach((message) => this.fail(message, failure));
    this.outages = this.denials = 0;
    this.openAt = -Infinity;
  }

  /** Does what is due. */
  advance(now: number): void {
    if (now >= this.expireAt) {
      this.expire(now);
    }
    const isOwed = this.stream.state === "connecting" || this.stream.inFlight.size > 0;
    if (isOwed && now >= this.stream.heardAt + this.allowedSilence()) {
      this.onBroken(now, this.link.localError(Code.DeadlineExceeded, "request timed out"));
    }
    const { stream } = this;
    if (stream.inFlight.size > 0 && now >= stream.widenedAt + WIDEN_INTERVAL) {
      this.widen(now, this.limitBytes);
    }
    if (stream.hasOutage && now >= this.retryAt && this.mayMove(now)) {
      this.link.failOver();
      this.drain(now);
    }
    if (stream.state === "draining" && (stream.inFlight.size === 0 || now >= stream.drainUntil)) {
      this.close();
    }
    if (!this.stream.hasOutage && now >= this.retryAt) {
      this.resume(now);
    }
    if (this.stream.state === "closed" && now >= this.openAt && this.peek()) {
      this.publisherId ||= this.link.newPublisherId();
      this.stream.state = "connecting";
      this.stream.openedAt = this.stream.heardAt = now;
      this.link.open();
    }
  }

  private expire(now: number): void {
    this.expireAt = Infinity;
    this.mustRequeue = true;
    for (const message of this.pending) {
      if (now >= message.deadline) {
        this.fail(message, this.timeoutOf(message));
      } else {
        this.expireAt = Math.min(this.expireAt, message.deadline);
      }
    }
  }

  /** Prefers a node's explanation to a missing response. */
  private timeoutOf({ subject }: Outgoing): BrokerError {
    const known = this.pauses.get(subject)?.failure ?? this.lastFailure;
    return known && isTemporary(known)
      ? known
      : this.link.localError(Code.DeadlineExceeded, `publish to ${subject} timed out`);
  }

  /** A slow link looks like a silent node, so the limit doubles each time that it expires. */
  private allowedSilence(): number {
    const share = Math.max(MIN_SILENCE, Math.floor(this.timeout / this.link.nodeCount()));
    const base = Math.min(ATTEMPT_MILLIS, share) + this.transferTime();
    return Math.min(base * 2 ** this.silences, Math.max(base, this.timeout));
  }

  private transferTime(): number {
    return Math.floor((this.stream.largestFrameBytes * 1_000) / SLOW_BYTES_PER_SECOND);
  }

  private widen(now: number, bytes: number): void {
    this.limitBytes = Math.min(this.limitBytes + bytes, UNLIMITED_BYTES);
    this.stream.widenedAt = now;
  }

  private mayMove(now: number): boolean {
    return this.stream.state === "open" && now >= this.moveAt;
  }

  private drain(now: number): void {
    this.stream.state = "draining";
    this.stream.drainUntil = now + DRAIN_TIMEOUT + this.transferTime();
    this.moveAt = now + MOVE_INTERVAL;
  }

  /** Lets each paused subject retry one message, once its earlier messages have results. */
  private resume(now: number): void {
    const busy = subjectsOf(this.stream.inFlight.values());
    this.retryAt = Infinity;
    this.mustRequeue = true;
    for (const [subject, pause] of this.pauses) {
      if (pause.state === "waiting" && busy.has(subject)) {
        this.retryAt = now + MIN_RETRY_DELAY;
      } else if (pause.state === "waiting") {
        pause.state = "due";
      }
    }
  }

  /** Returns the next message that may be sent. Skipped messages return when they are requeued. */
  private peek(): Outgoing | undefined {
    if (this.mustRequeue) {
      this.mustRequeue = false;
      [this.unsent, this.nextUnsent] = [[...this.pending].filter((one) => !one.isInFlight), 0];
    } else if (2 * this.nextUnsent > this.unsent.length) {
      [this.unsent, this.nextUnsent] = [this.unsent.slice(this.nextUnsent), 0];
    }
    for (let next; (next = this.unsent[this.nextUnsent]); this.nextUnsent++) {
      if (next.request && (this.pauses.get(next.subject)?.state ?? "due") === "due") {
        return next;
      }
    }
    return undefined;
  }

  /** Reports that the stream can be written. */
  onConnected(): void {
    this.stream.state = this.stream.state === "connecting" ? "open" : this.stream.state;
  }

  /** Reports the response headers with which a node accepts the stream. */
  onAccepted(): void {
    this.stream.isAccepted = true;
  }

  /** Returns the next frame, whose messages are then in flight, if anything can be sent. */
  nextFrame(now: number): Frame | undefined {
    const { stream } = this;
    if (stream.state !== "open" || !this.fits(this.peek(), 0, 0)) {
      return undefined;
    }
    if (stream.inFlight.size === 0) {
      stream.heardAt = stream.widenedAt = now;
      stream.largestFrameBytes = 0;
    }
    const frame: Frame = { messages: [], resumedSubjects: [], maxWaitMillis: 2 ** 31 - 1 };
    if (stream.sequence === 0) {
      frame.publisher = { id: this.publisherId, epoch: this.epoch };
    }
    let bytes = 0;
    for (
      let message;
      this.fits((message = this.peek()), frame.messages.length, bytes);
      this.nextUnsent++
    ) {
      const pause = this.pauses.get(message.subject);
      if (pause) {
        pause.state = "probing";
        frame.resumedSubjects.push(message.subject);
      }
      if (!message.isStreamed) {
        const wait = Math.floor(((message.deadline - now) * 9) / 10); // a tenth is for the response
        frame.maxWaitMillis = Math.min(frame.maxWaitMillis, Math.max(1, wait));
      }
      frame.messages.push(message.request!);
      bytes += message.bytes;
      message.isInFlight = true;
      stream.inFlight.set(++stream.sequence, message);
      stream.inFlightBytes += message.bytes;
    }
    stream.sentBytes += bytes;
    stream.largestFrameBytes = Math.max(stream.largestFrameBytes, bytes);
    return frame;
  }

  private fits(next: Outgoing | undefined, messages: number, bytes: number): next is Outgoing {
    const { inFlight, inFlightBytes } = this.stream;
    return (
      next !== undefined &&
      (inFlight.size === 0 || inFlightBytes + next.bytes <= this.limitBytes) &&
      (messages === 0 || (messages < this.frameMessages && bytes + next.bytes <= FRAME_BYTES))
    );
  }

  onResponse(now: number, { results, leader, throttled }: PublishStreamResponse): void {
    this.stream.isAccepted = this.stream.hasResponse = true;
    this.stream.heardAt = now;
    this.lastFailure = undefined;
    this.silences = this.denials = 0;
    if (throttled) {
      this.postpone(now);
    }
    let reported: BrokerError | undefined;
    let mustClose = false;
    for (const result of results) {
      const message = this.takeInFlight(Number(result.sequence));
      this.widen(now, message.bytes);
      if (result.error) {
        const failure = this.link.decode(result.error);
        mustClose = this.onRejected(now, message, failure) || mustClose;
        reported = reported?.mayHaveHappened ? reported : failure;
      } else {
        this.outages = 0;
        this.endProbe(message);
        if (this.hasDelayedOthers(now, message)) {
          this.postpone(now);
        }
        this.finish(message, numberOf(result.id));
      }
    }
    if (reported) {
      this.link.report(reported);
    }
    if (mustClose) {
      this.close();
    } else if (leader && this.mayMove(now) && this.link.follow(leader)) {
      this.drain(now);
    }
  }

  /** Detects a slow link, which a full window may take longer than the timeout to pass. */
  private hasDelayedOthers(now: number, stored: Outgoing): boolean {
    if (stored.isStreamed && now - (stored.deadline - this.timeout) >= this.timeout / 10) {
      for (const oldest of this.pending) {
        if (!this.pauses.has(oldest.subject)) {
          return oldest === stored;
        }
      }
    }
    return false;
  }

  /** Restarts the timeouts of the streamed messages that wait only for their turn. */
  private postpone(now: number): void {
    for (const message of this.pending) {
      const pause = this.pauses.get(message.subject);
      if (message.isStreamed && (!pause || pause.failure.reason === "RATE_LIMITED")) {
        message.deadline = now + this.timeout;
      }
    }
  }

  /** Nodes before 1.3 respond in order, without a sequence. */
  private takeInFlight(sequence: number): Outgoing {
    const { stream } = this;
    const key = sequence || stream.sequence - stream.inFlight.size + 1;
    const message = stream.inFlight.get(key)!;
    stream.inFlight.delete(key);
    message.isInFlight = false;
    stream.inFlightBytes -= message.bytes;
    return message;
  }

  private endProbe({ subject }: Outgoing): void {
    if (this.pauses.get(subject)?.state === "probing") {
      this.pauses.delete(subject);
      this.mustRequeue = true;
    }
  }

  /** Returns whether the stream must be closed after this response. */
  private onRejected(now: number, message: Outgoing, failure: BrokerError): boolean {
    if (failure.reason === "PUBLISHER_FENCED") {
      this.publisherId = 0n; // a copy of this process has the same ID
      return true;
    }
    message.isInDoubt ||= failure.mayHaveHappened;
    this.stream.hasOutage ||= failure.mayHaveHappened;
    if (isTemporary(failure)) {
      this.pauses.set(message.subject, { failure, state: "waiting" }); // the node has fenced it
      // A longer delay could outlast a later message, which would fail without an attempt.
      const delay = Math.min(failure.retryAfterMillis, this.timeout / 2);
      this.retryAt = Math.min(this.retryAt, now + Math.max(delay, MIN_RETRY_DELAY));
    } else {
      this.endProbe(message);
      this.fail(message, failure);
    }
    return false;
  }

  /** Reports that the stream has ended, or could not be opened. */
  onBroken(now: number, failure: BrokerError): void {
    const ended = this.stream;
    const inFlight = [...ended.inFlight.values()];
    const isFrameRejected =
      inFlight.length > 0 &&
      (failure.code === Code.InvalidArgument || failure.reason === "BODY_TOO_LARGE");
    if (isFrameRejected || !(ended.isAccepted || failure.mayHaveHappened)) {
      inFlight.forEach((message) => (message.isInFlight = false)); // certainly not stored
    }
    this.close();
    if (isFrameRejected) {
      this.halveFrames(inFlight, failure);
    } else if (!this.isIdle || failure.code === Code.DeadlineExceeded) {
      this.link.report(failure);
      this.lastFailure = failure;
      this.limitBytes = SLOW_START_BYTES;
      this.blameLargeMessage(ended, failure);
      this.backOff(now, ended, failure);
    }
  }

  /** A node rejects a frame after the results of the earlier frames, so it is the first in flight. */
  private halveFrames(inFlight: Outgoing[], failure: BrokerError): void {
    this.frameMessages = Math.min(this.frameMessages, inFlight.length) >> 1;
    if (this.frameMessages === 0 || inFlight[0]!.bytes > FRAME_BYTES) {
      this.frameMessages = FRAME_MESSAGES;
      this.fail(inFlight[0]!, failure);
    }
  }

  /** Fails a message that a proxy never passes, which would otherwise block all later messages. */
  private blameLargeMessage(ended: Stream, failure: BrokerError): void {
    const isCut =
      failure.mayHaveHappened && !failure.reason && failure.code !== Code.DeadlineExceeded;
    for (const message of ended.isAccepted && isCut ? ended.inFlight.values() : []) {
      const isSuspect =
        message.bytes > SUSPECT_BYTES && ended.sentBytes <= message.bytes + SLOW_START_BYTES;
      if (isSuspect && ++message.brokenStreams >= MAX_BROKEN_STREAMS) {
        const text =
          `every stream broke while sending this message of ${message.bytes} bytes; ` +
          "a proxy probably limits the request size, such as nginx with client_max_body_size";
        this.fail(message, this.link.localError(Code.ResourceExhausted, text));
      }
    }
  }

  /** Tries each node once, and then waits. A credential may have been replaced since it was read. */
  private backOff(now: number, ended: Stream, failure: BrokerError): void {
    const nodes = this.link.nodeCount();
    if (failure.mayHaveHappened) {
      this.silences += failure.code === Code.DeadlineExceeded ? 1 : 0;
      if (++this.outages % nodes !== 0) {
        return;
      }
      if (!this.link.hasResponded() && !ended.isAccepted && this.silences === 0) {
        return this.failAll(failure);
      }
      const backoff = Math.min(MIN_RETRY_DELAY * 2 ** (this.outages / nodes - 1), MAX_BACKOFF);
      // The random ID keeps the clients of a failed node from retrying at the same time.
      this.openAt = ended.openedAt + backoff - ((backoff * Number(this.publisherId & 63n)) >> 7);
    } else if (failure.isTransient) {
      this.openAt = now + failure.retryAfterMillis;
    } else if (
      !ended.hasResponse &&
      (failure.code !== Code.Unauthenticated || ++this.denials > nodes)
    ) {
      this.failAll(failure);
    }
  }

  /** Ends the stream. The next epoch fences whatever it may still deliver. */
  close(): void {
    const ended = this.stream;
    if (ended.state === "closed") {
      return;
    }
    this.stream = new Stream();
    this.mustRequeue = true;
    this.link.close();
    const inDoubt = [...ended.inFlight.values()].filter((message) => message.isInFlight);
    inDoubt.forEach((message) => Object.assign(message, { isInDoubt: true, isInFlight: false }));
    this.epoch += ended.hasOutage || inDoubt.length > 0 ? 1 : 0;
    const subjects = subjectsOf(this.pending);
    for (const [subject, pause] of this.pauses) {
      if (!subjects.has(subject)) {
        this.pauses.delete(subject);
      } else if (ended.hasOutage || pause.state === "probing") {
        pause.state = "due";
      }
    }
  }
}
