import { Code } from "@connectrpc/connect";
import type { PublishRequest, PublishResult } from "./contract/broker_pb.js";
import { BrokerError } from "./errors.js";
import { numberOf } from "./message.js";
import { FIRST_PAUSE_MILLIS } from "./retries.js";
import { INITIAL_BYTES, SlowStart } from "./slowstart.js";

/** Limits the total message size per frame. A larger message gets its own frame. */
const FRAME_BYTES = 512 << 10;

/** Limits the subjects that a frame resumes without having messages for them. */
const FRAME_RESUMPTIONS = 100;

/** A message above this size fails once it has broken `MAX_BROKEN_STREAMS` streams. */
const SUSPECT_BYTES = 64 << 10;
const MAX_BROKEN_STREAMS = 4;

const FOREVER = 2 ** 31 - 1;

type OnFinish = (result: number | BrokerError) => void;

export interface Pending {
  /** Undefined once the message is finished. */
  content: { readonly request: PublishRequest; readonly onFinish: OnFinish } | undefined;
  readonly subject: string;
  readonly order: number;
  readonly bytes: number;
  giveUpAt: number;
  frameBytes: number;
  wasRejected?: boolean;
  /** The number of attempts that may have published the message. */
  doubts: number;
  /** The number of streams that broke although they began with this message. */
  brokenStreams: number;
}

export interface Frame {
  readonly messages: PublishRequest[];
  readonly resumedSubjects: string[];
  maxWaitMillis: number;
  bytes: number;
}

/** Holds a rejected subject's messages, so that they neither overtake each other nor delay other subjects. */
interface Pause {
  held: Pending[];
  until: number;
  failure?: BrokerError;
  /** The description of the exceeded quota, if any. */
  quota: string;
}

/** Orders the retries. A quota serves its oldest messages first, which would otherwise time out. */
function rankOf({ quota, held }: Pause): number {
  return quota && held[0] ? held[0].order : Number.MAX_SAFE_INTEGER;
}

/** Removes leading messages for as long as `take` accepts them. */
function shiftWhile(messages: Pending[], take: (message: Pending) => boolean): void {
  const left = messages.findIndex((message) => !take(message));
  messages.splice(0, left < 0 ? messages.length : left);
}

/**
 * Tracks a publisher's messages until they are finished, and decides which to send next. Times are
 * in milliseconds on a monotonic clock.
 */
export class Outbox {
  /** The unfinished messages in call order. The other collections may still contain finished ones. */
  readonly pending = new Set<Pending>();
  /** Why the previous stream ended, or undefined if a node has responded since. */
  failure: BrokerError | undefined;
  /** Whether the messages are `Client.publish` calls, which never outlive their timeout. */
  holdsCalls = false;
  private added = 0;
  private lastStored = -1;
  private unsent: Pending[] = [];
  private readonly paused = new Map<string, Pause>();
  /**
   * The subjects that have had a retry rejected, and no message stored since. Excludes calls, which
   * are never postponed, and can be too many to scan.
   */
  private failing = new Set<string>();
  /** When to retry each exceeded quota. A quota's subjects share this time. */
  private readonly quotas = new Map<string, number>();
  /** Below the default after a node has rejected a frame. */
  private frameLimit = FRAME_BYTES;

  // State of the current stream.
  readonly inFlight = new Map<number, Pending>();
  private readonly inFlightBySubject = new Map<string, number>();
  private readonly resumed = new Set<string>();
  private sent = 0;
  private answered = 0;
  private readonly slowStart = new SlowStart();
  /** The message that may have broken the stream. */
  private suspect: Pending | undefined;
  private startsWithSuspect = false;
  hasStored = false;

  /**
   * Queues all unfinished messages for a new stream. The interrupted subjects go last, so that
   * subjects take turns. The suspect goes first, to show whether it can pass.
   */
  rewind(): void {
    const { suspect } = this;
    const isRequeued = ({ subject }: Pending) =>
      this.inFlightBySubject.has(subject) || this.paused.has(subject);
    const goesFirst = ({ subject, order }: Pending) =>
      subject === suspect?.subject && order <= suspect.order;
    this.paused.forEach((pause) => (pause.held = []));
    const interrupted = [...this.pending].filter((each) => isRequeued(each) && !this.hold(each));
    this.unsent = [
      ...interrupted.filter(goesFirst),
      ...this.unsent.filter((message) => message.content && !isRequeued(message)),
      ...interrupted.filter((message) => !goesFirst(message)),
    ];
    [this.inFlight, this.inFlightBySubject, this.resumed].forEach((state) => state.clear());
    this.sent = this.answered = 0;
    this.slowStart.beginStream();
    this.suspect = undefined;
    this.startsWithSuspect = interrupted.some(goesFirst);
    this.hasStored = false;
  }

  add(request: PublishRequest, bytes: number, giveUpAt: number, onFinish: OnFinish): Pending {
    const subject = request.append?.subject ?? request.subject;
    const [content, order] = [{ request, onFinish }, this.added++];
    const message = {
      content,
      subject,
      order,
      bytes,
      giveUpAt,
      frameBytes: 0,
      doubts: 0,
      brokenStreams: 0,
    };
    this.pending.add(message);
    this.unsent.push(message);
    return message;
  }

  /** Completes a message unless it is already finished. The message is not sent afterwards. */
  finish(message: Pending, result: number | BrokerError): void {
    this.pending.delete(message);
    message.content?.onFinish(
      typeof result === "number" || message.doubts === 0 ? result : result.inDoubt(),
    );
    message.content = undefined;
  }

  failAll(failure: BrokerError): void {
    this.pending.forEach((message) => this.finish(message, failure));
  }

  /** Moves the deadline of the messages that only wait for a rate limit. */
  postpone(giveUpAt: number): void {
    for (const message of this.pending) {
      if (!this.holdsCalls && !this.failing.has(message.subject)) {
        message.giveUpAt = giveUpAt;
      }
    }
  }

  /** Fails the matching messages that time out by the given time, with their last temporary failure. */
  expire(by: number, node: string, matches = (_: Pending) => true): void {
    const stillFailing = new Set<string>();
    for (const message of this.pending) {
      if (message.giveUpAt <= by && matches(message)) {
        this.timeOut(message, node);
      } else if (this.failing.has(message.subject)) {
        stillFailing.add(message.subject);
      } else if (message.giveUpAt > by && this.failing.size === 0) {
        break; // deadlines follow the call order, except that failing subjects are not postponed
      }
    }
    this.failing = stillFailing;
  }

  private timeOut(message: Pending, node: string): void {
    const { failure } = this.paused.get(message.subject) ?? this;
    this.finish(
      message,
      failure?.isTransient
        ? failure
        : BrokerError.local(node, Code.DeadlineExceeded, "request timed out"),
    );
  }

  /**
   * Makes paused messages time out early. A bulk load keeps those that no later message has
   * overtaken, because they may be waiting for the whole cluster.
   */
  shed(by: number, node: string): void {
    this.expire(
      by,
      node,
      ({ subject, order }) =>
        this.paused.has(subject) && (this.holdsCalls || order < this.lastStored),
    );
  }

  /** Returns the next frame, whose size is 0 if there is nothing to send. */
  nextFrame(now: number): Frame {
    this.slowStart.onTick(now);
    const frame: Frame = { messages: [], resumedSubjects: [], maxWaitMillis: FOREVER, bytes: 0 };
    const isTestingSuspect =
      this.slowStart.isExceeded ||
      (this.startsWithSuspect && this.sent === 0 && this.unsent.length > 0);
    for (const [subject, pause] of this.mayRetry && !isTestingSuspect ? this.due(now) : []) {
      if (!this.inFlightBySubject.has(subject) && this.mayRetry) {
        this.resume(subject, pause, frame);
      }
    }
    shiftWhile(this.unsent, (message) => this.hold(message) || this.put(message, frame));
    for (const subject of this.resumed) {
      if (frame.bytes > 0 && frame.resumedSubjects.length < FRAME_RESUMPTIONS) {
        this.announce(subject, frame);
      }
    }
    frame.messages.forEach((_, i) => {
      const message = this.inFlight.get(this.sent - i)!;
      message.frameBytes = frame.bytes;
      // A call keeps a tenth of its time for the response.
      const millis = this.holdsCalls ? Math.floor(0.9 * (message.giveUpAt - now)) : FOREVER;
      frame.maxWaitMillis = Math.min(frame.maxWaitMillis, Math.max(1, millis));
    });
    return frame;
  }

  /** Returns the pauses whose retry delay has passed, or for which no message is waiting. */
  private due(now: number): [string, Pause][] {
    const isOver = ({ quota, until, held }: Pause) =>
      now >= (this.quotas.get(quota) ?? until) || !held.some(({ content }) => content);
    return [...this.paused]
      .filter(([, pause]) => isOver(pause))
      .sort(([, a], [, b]) => rankOf(a) - rankOf(b));
  }

  /** Only one frame's worth of rejected messages may be in flight, because they may be rejected again. */
  private get mayRetry(): boolean {
    return this.slowStart.retryBytes < FRAME_BYTES;
  }

  /** Resends rejected messages. The pause ends with the last rejected message. */
  private resume(subject: string, pause: Pause, frame: Frame): void {
    this.resumed.add(subject);
    const held = pause.held.sort((a, b) => a.order - b.order);
    shiftWhile(held, (next) => !!next.wasRejected && this.mayRetry && this.put(next, frame));
    if (!held[0]?.wasRejected) {
      this.paused.delete(subject);
      this.unsent = held.length > 0 ? held.concat(this.unsent) : this.unsent;
    } else if (this.inFlightBySubject.has(subject)) {
      this.paused.delete(subject); // the subjects take turns
      this.paused.set(subject, pause);
    }
  }

  /** Sets a message aside if its subject is paused, and returns whether it did so. */
  private hold(message: Pending): boolean {
    return this.paused.get(message.subject)?.held.push(message) !== undefined;
  }

  /** Adds a message to the frame, or skips it if it is finished. Returns false if the frame is full. */
  private put(message: Pending, frame: Frame): boolean {
    if (message.content === undefined) {
      return true;
    }
    const isFull = frame.bytes > 0 && frame.bytes + message.bytes > this.frameLimit;
    if (isFull || !this.slowStart.trySend(message)) {
      return false;
    }
    frame.messages.push(message.content.request);
    frame.bytes += message.bytes;
    this.announce(message.subject, frame);
    this.inFlight.set(++this.sent, message);
    this.count(message, 1);
    message.doubts++;
    return true;
  }

  private announce(subject: string, frame: Frame): void {
    if (this.resumed.delete(subject)) {
      frame.resumedSubjects.push(subject);
    }
  }

  private count({ subject }: Pending, change: 1 | -1): void {
    const count = (this.inFlightBySubject.get(subject) ?? 0) + change;
    count > 0 ? this.inFlightBySubject.set(subject, count) : this.inFlightBySubject.delete(subject);
  }

  settle(result: PublishResult, failure: BrokerError | undefined, now: number): void {
    this.answered++;
    const sequence = Number(result.sequence) || this.answered; // nodes before 1.3 respond in order
    const message = this.inFlight.get(sequence)!;
    this.inFlight.delete(sequence);
    this.count(message, -1);
    this.slowStart.onResult(message, now);
    if (failure) {
      message.doubts -= failure.mayHaveHappened ? 0 : 1;
    } else {
      this.hasStored = true;
      this.lastStored = Math.max(this.lastStored, message.order);
      this.failing.delete(message.subject);
    }
    if (failure?.isOutage || failure?.code === Code.ResourceExhausted) {
      const pause = this.paused.get(message.subject) ?? { held: [], until: 0, quota: "" };
      this.paused.set(message.subject, pause);
      if (failure.isTransient) {
        pause.failure = failure;
        pause.until = now + Math.max(failure.retryAfterMillis, FIRST_PAUSE_MILLIS);
        pause.quota = failure.reason === "QUOTA_EXCEEDED" ? failure.message : "";
        if (pause.quota && now >= (this.quotas.get(pause.quota) ?? now)) {
          this.quotas.set(pause.quota, pause.until);
        }
        pause.held.push(message);
        if (message.wasRejected && !this.holdsCalls) {
          this.failing.add(message.subject);
        }
        message.wasRejected = true;
        return;
      }
    }
    this.finish(message, failure ?? numberOf(result.id));
  }

  /** Handles an error that ended the stream because of one frame. Returns false for other errors. */
  rejectFrame(failure: BrokerError): boolean {
    const [first] = this.inFlight.values();
    if (!first || (failure.code !== Code.InvalidArgument && failure.reason !== "BODY_TOO_LARGE")) {
      return false;
    }
    // A node rejects a frame after responding to the earlier frames. Split it until the guilty message is alone.
    this.inFlight.forEach((message) => message.doubts--);
    this.frameLimit = first.frameBytes / 2;
    if (first.frameBytes === first.bytes) {
      this.frameLimit = FRAME_BYTES;
      this.finish(first, failure);
    }
    return true;
  }

  /**
   * Makes the next stream start slowly, and looks for a message that is too large for a proxy.
   * Returns whether it has blamed a message.
   */
  onBroken(failure: BrokerError, accepted: boolean): boolean {
    this.failure = failure;
    this.slowStart.restart();
    if (!accepted && !failure.mayHaveHappened) {
      this.inFlight.forEach((message) => message.doubts--);
    }
    if (
      !accepted ||
      !failure.isOutage ||
      failure.reason ||
      failure.code === Code.DeadlineExceeded
    ) {
      return false;
    }
    const suspect = (this.suspect = [...this.inFlight.values()].find(
      ({ bytes, content, wasRejected }) => bytes > SUSPECT_BYTES && content && !wasRejected,
    ));
    if (!suspect || this.hasStored || this.slowStart.sentBytes > suspect.bytes + INITIAL_BYTES) {
      return false;
    }
    if (++suspect.brokenStreams >= MAX_BROKEN_STREAMS) {
      const text =
        `every stream broke while sending this message of ${suspect.bytes} bytes; ` +
        "a proxy probably limits the request size, such as nginx with client_max_body_size";
      this.finish(suspect, BrokerError.local(failure.node, Code.ResourceExhausted, text));
    }
    return true;
  }
}
