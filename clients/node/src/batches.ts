import {
  Settlement_Action as Action,
  type Batch,
  type ConsumeResponse,
  type Lease,
  type LeasedMessage,
  type Settlement,
  type SettleResult,
} from "./contract/broker_pb.js";
import { settlementOf } from "./delivery.js";
import { CUT_OFF, LOST, STILL_STUCK, TIMED_OUT, type Warnings } from "./warnings.js";

/**
 * Maximum number of settlements per frame. Keeps a frame within a node's request size limit, even
 * with the longest subjects and reasons.
 */
const FRAME_SETTLEMENTS = 1_000;

const LONGEST_TICK_MILLIS = 250;

/** The redelivery delay of a message whose timed-out handler may still return. */
const POSTPONE_MILLIS = 1_000;

/** How long before its session deadline a worker starts to fail over, and the timeout per node. */
const MOVE_BEFORE_MILLIS = 3_000;
const MOVE_ATTEMPT_MILLIS = 2_000;

interface Unanswered {
  readonly settlement: Settlement;
  sends: number;
}

/**
 * One handler invocation. A handler counts as stuck if it keeps running after its message was
 * settled.
 */
export interface Run {
  readonly message: LeasedMessage;
  readonly batch: Held;
  readonly startedAt: number;
  readonly stop: AbortController;
}

interface Held {
  left: LeasedMessage[];
  /** The settlements awaiting a result, keyed by message ID, in order. */
  readonly unanswered: Map<bigint, Unanswered>;
  readonly leaseMillis: number;
  renewedAt: number;
  lost: boolean;
  run?: Run | undefined;
}

/** Returns the lease of the message in progress, or else of the next message. */
function currentOf({ lost, run, left }: Held): Lease | undefined {
  return lost ? undefined : (run?.message ?? left[0])?.lease;
}

/**
 * Returns whether work on this batch would be lost if its lease expired. Ignores resent
 * settlements: on a slow link, their results may be queued behind a large message on every new
 * stream.
 */
function isAtRisk(batch: Held): boolean {
  return (
    currentOf(batch) !== undefined ||
    (!batch.lost && [...batch.unanswered.values()].some(({ sends }) => sends <= 1))
  );
}

/**
 * Tracks a worker's batches from arrival until their last settlement is confirmed. Decides which
 * message to process next, which handler must stop, and what must be sent. Times are in
 * milliseconds on a monotonic clock.
 */
export class Batches {
  draining = false;
  /** The number of running handlers, excluding stuck handlers. */
  running = 0;
  /** How often `tick` must be called. The interval never increases. */
  tickMillis = LONGEST_TICK_MILLIS;
  private readonly byToken = new Map<bigint, Held>();
  /** The batches whose next message is waiting for a free handler. */
  private readonly waiting = new Set<Held>();
  private unsent: Unanswered[] = [];
  private readonly stuck = new Set<Run>();
  /** The session deadline, after which the batches may be reassigned to another worker. */
  private deadline = Infinity;

  // State of the current stream.
  connected = false;
  private openedAt = 0;
  private sentStuck = 0;
  private sentDrain = false;

  /**
   * @param reports whether the worker reports handler starts and stuck handlers to the node. If
   * false, a stuck handler does not occupy a concurrency slot.
   */
  constructor(
    private readonly concurrency: number,
    private readonly handlerTimeoutMillis: number,
    private readonly graceMillis: number,
    readonly reports: boolean,
    private readonly warnings: Warnings,
  ) {}

  /** Whether the worker is draining and every message has either been dropped or received its settlement result. */
  get isDrained(): boolean {
    return this.draining && this.byToken.size === 0;
  }

  /** Processes a frame, except for its settlement results. */
  receive({ heldMillis, batches, lost }: ConsumeResponse, now: number): void {
    this.connected = true;
    if (heldMillis > 0n) {
      this.deadline = now + Number(heldMillis);
    }
    batches.forEach((arrived) => this.add(arrived, now));
    lost.flatMap((token) => this.byToken.get(token) ?? []).forEach((held) => this.lose(held, now));
  }

  private add({ messages, leaseMillis, alone }: Batch, now: number): void {
    const first = messages[0]!.lease!;
    const batch: Held = {
      left: [...messages],
      unanswered: new Map(),
      leaseMillis: Number(leaseMillis),
      renewedAt: now,
      lost: false,
    };
    this.byToken.set(first.token, batch);
    // Tick often enough to renew the lease after one third to one half of its duration.
    this.tickMillis = Math.min(this.tickMillis, batch.leaseMillis / 6);
    if (alone && this.reports && !this.draining) {
      this.settle(batch, settlementOf(first, Action.START));
    } else {
      this.queue(batch, now);
    }
  }

  /**
   * Marks a batch as lost, so that no more of its messages are passed to a handler. A final
   * settlement is still required to free the batch's concurrency slot on the node.
   */
  private lose(batch: Held, now: number): void {
    const current = currentOf(batch);
    batch.lost = true;
    if (current === undefined) {
      return;
    }
    this.warnings.add(LOST, current, now);
    // A batch that is neither running nor waiting is released later, when its START result arrives.
    if (batch.run !== undefined) {
      this.abandon(batch.run, settlementOf(current, Action.RELEASE), LOST);
    } else if (this.waiting.delete(batch)) {
      this.release(batch);
    }
  }

  answer({ token, id, error }: SettleResult, now: number): void {
    const batch = this.byToken.get(token);
    const sent = batch?.unanswered.get(id);
    if (batch === undefined || sent === undefined) {
      return;
    }
    batch.unanswered.delete(id);
    const { action, lease } = sent.settlement;
    if (action === Action.START) {
      if (error !== undefined) {
        this.lose(batch, now);
      }
      this.queue(batch, now);
      return;
    }
    // Do not warn about a resent settlement, because it is rejected even if the original succeeded.
    if (error !== undefined && sent.sends === 1 && action !== Action.RELEASE) {
      this.warnings.add(LOST, lease!, now);
    }
    if (batch.unanswered.size === 0 && batch.run === undefined && batch.left.length === 0) {
      this.byToken.delete(token);
    }
  }

  /** Starts processing the next message, if possible. */
  start(now: number): Run | undefined {
    if (!this.connected || this.isFull || now >= this.deadline) {
      return undefined;
    }
    const [batch] = this.waiting;
    if (batch === undefined) {
      return undefined;
    }
    this.waiting.delete(batch);
    this.running++;
    batch.run = {
      message: batch.left.shift()!,
      batch,
      startedAt: now,
      stop: new AbortController(),
    };
    return batch.run;
  }

  private get isFull(): boolean {
    return this.running + (this.reports ? this.stuck.size : 0) >= this.concurrency;
  }

  /** Records a handler's outcome. The outcome of a stuck handler is discarded. */
  finish(run: Run, outcome: Settlement, now: number): void {
    const { batch } = run;
    if (batch.run !== run) {
      this.stuck.delete(run);
      return;
    }
    batch.run = undefined;
    batch.renewedAt = now;
    this.running--;
    // If the session deadline stopped the handler, release the message instead of failing it,
    // because a broker outage must not count as a failed attempt.
    const failed = outcome.action === Action.RETRY || outcome.action === Action.DEAD_LETTER;
    const excused = failed && run.stop.signal.aborted;
    this.settle(batch, excused ? settlementOf(outcome.lease!, Action.RELEASE) : outcome);
    if (batch.left.length > 0) {
      this.queue(batch, now);
    }
  }

  /** Renews leases and stops handlers that have passed their deadline. */
  tick(now: number): void {
    for (const batch of this.byToken.values()) {
      const [current, run] = [currentOf(batch), batch.run];
      if (current === undefined) {
        continue;
      }
      if (run !== undefined && now - run.startedAt >= this.handlerTimeoutMillis) {
        this.warnings.add(TIMED_OUT, current, now);
        const reason = `the handler reached its timeout of ${this.handlerTimeoutMillis} ms`;
        this.abandon(run, settlementOf(current, Action.RETRY, 0, reason), TIMED_OUT);
      } else if (run !== undefined && now >= this.deadline && !run.stop.signal.aborted) {
        this.warnings.add(CUT_OFF, current, now);
        run.stop.abort(new Error(CUT_OFF));
      } else if (this.connected && now - batch.renewedAt >= batch.leaseMillis / 3) {
        this.renew(batch, current, now);
      }
    }
    // Release the waiting batches if stuck handlers leave no free slot. The node sent these batches
    // before it was notified of the stuck handlers.
    if (this.reports && this.stuck.size > 0 && this.isFull) {
      this.releaseWaiting();
    }
  }

  /**
   * Returns whether the worker holds unexpired leases on unfinished work, and so must reconnect
   * quickly.
   */
  isUrgent(now: number): boolean {
    const { deadline, byToken } = this;
    return now < deadline && deadline < Infinity && [...byToken.values()].some(isAtRisk);
  }

  /**
   * Returns whether the worker must try another node, because the current node is not extending the
   * session deadline.
   */
  mustMove(now: number): boolean {
    return (
      now + MOVE_BEFORE_MILLIS >= this.deadline &&
      now - this.openedAt >= MOVE_ATTEMPT_MILLIS &&
      this.isUrgent(now)
    );
  }

  /**
   * Releases all messages that have not been passed to a handler, including any that arrive later.
   */
  drain(): void {
    this.draining = true;
    this.releaseWaiting();
  }

  /** Stops all handlers when the worker shuts down. */
  stop(): void {
    this.byToken.forEach(({ run }) => run?.stop.abort(new Error("the worker has stopped")));
  }

  get hasUnsent(): boolean {
    return (
      this.unsent.length > 0 ||
      this.stuck.size !== this.sentStuck ||
      this.draining !== this.sentDrain
    );
  }

  /** Returns a frame with the updates not yet sent on the current stream. */
  nextFrame(): { settlements: Settlement[]; drain: boolean; stuckHandlers?: number } {
    const taken = this.unsent.splice(0, FRAME_SETTLEMENTS);
    taken.forEach((sent) => sent.sends++);
    const stuck = this.stuck.size === this.sentStuck ? {} : { stuckHandlers: this.stuck.size };
    this.sentStuck = this.stuck.size;
    this.sentDrain = this.draining;
    return { settlements: taken.map((sent) => sent.settlement), drain: this.draining, ...stuck };
  }

  /**
   * Returns the held leases to report when opening a new stream, and marks all unconfirmed
   * settlements for resending.
   */
  resume(now: number): Lease[] {
    const held: Lease[] = [];
    this.unsent = [];
    this.openedAt = now;
    this.sentStuck = 0;
    this.sentDrain = false;
    for (const batch of this.byToken.values()) {
      const unanswered = [...batch.unanswered.values()];
      this.unsent.push(...unanswered);
      if (!batch.lost) {
        const settled = unanswered
          .map(({ settlement }) => settlement)
          .filter(({ action }) => action !== Action.START);
        const leased = [...settled, batch.run?.message, ...batch.left];
        held.push(...leased.flatMap((message) => message?.lease ?? []));
      }
      const current = currentOf(batch);
      if (current !== undefined) {
        this.renew(batch, current, now); // the last renewal may not have arrived
      }
    }
    return held;
  }

  private renew(batch: Held, current: Lease, now: number): void {
    batch.renewedAt = now;
    this.unsent.push({ settlement: settlementOf(current, Action.EXTEND), sends: 0 });
  }

  /** Settles a message without waiting for its handler. */
  private abandon(run: Run, settlement: Settlement, why: string): void {
    const { batch, stop } = run;
    batch.run = undefined;
    this.running--;
    this.stuck.add(run);
    this.settle(batch, settlement);
    stop.abort(new Error(why));
  }

  private queue(batch: Held, now: number): void {
    if (this.draining || batch.lost) {
      this.release(batch);
    } else if (!(this.reports && this.decline(batch, now))) {
      this.waiting.add(batch);
    }
  }

  /**
   * Settles the next message if its timed-out handler is still running, so that one message cannot
   * occupy every handler. Returns whether the message was settled.
   */
  private decline(batch: Held, now: number): boolean {
    const lease = batch.left[0]!.lease!;
    for (const run of this.stuck) {
      const { subject, id } = run.message.lease!;
      if (
        subject === lease.subject &&
        id === lease.id &&
        now - run.startedAt >= this.handlerTimeoutMillis
      ) {
        this.settle(
          batch,
          this.isHung(run, now)
            ? settlementOf(lease, Action.RETRY, 0, STILL_STUCK)
            : settlementOf(lease, Action.RELEASE, POSTPONE_MILLIS),
        );
        return true;
      }
    }
    return false;
  }

  /** Returns whether every handler has outlasted its timeout and the grace period. */
  allHung(now: number): boolean {
    return (
      this.reports &&
      [...this.stuck].filter((run) => this.isHung(run, now)).length >= this.concurrency
    );
  }

  private isHung(run: Run, now: number): boolean {
    return now - run.startedAt >= this.handlerTimeoutMillis + this.graceMillis;
  }

  private releaseWaiting(): void {
    this.waiting.forEach((batch) => this.release(batch));
    this.waiting.clear();
  }

  private release(batch: Held): void {
    this.settle(batch, settlementOf(batch.left[0]!.lease!, Action.RELEASE));
  }

  private settle(batch: Held, settlement: Settlement): void {
    const sent = { settlement, sends: 0 };
    batch.unanswered.set(settlement.lease!.id, sent);
    this.unsent.push(sent);
    if (settlement.action !== Action.ACK && settlement.action !== Action.START) {
      batch.left = [];
    }
  }
}
