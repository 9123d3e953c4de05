import {
  Settlement_Action as Action,
  type Lease,
  type LeasedMessage,
  type Run,
  type Settlement,
  type SettleResult,
} from "./contract/broker_pb.js";
import { settlementOf } from "./delivery.js";

/** Fits the largest request of a node, even with the longest subjects and reasons. */
const FRAME_SETTLEMENTS = 1_000;

interface Held {
  left: LeasedMessage[];
  /** By id, in their order. */
  readonly unanswered: Map<bigint, Settlement>;
  readonly lost: AbortController;
  inProgress?: Lease | undefined;
  /** Of the message in progress. It has no result, so each new stream repeats it. */
  extension?: Settlement | undefined;
}

/**
 * The runs of a worker, from their arrival to the result of their last settlement. Decides which message may start, and which
 * settlements must be sent.
 */
export class Runs {
  draining = false;
  private readonly byToken = new Map<bigint, Held>();
  /** The runs that have messages left, and none in progress. */
  private readonly waiting = new Set<Held>();
  private unsent: Settlement[] = [];

  /** Whether the worker drains, and every message has a result or was dropped. */
  get isDrained(): boolean {
    return this.draining && this.byToken.size === 0;
  }

  add({ messages }: Run): void {
    const run = { left: [...messages], unanswered: new Map(), lost: new AbortController() };
    this.byToken.set(messages[0]!.lease!.token, run);
    this.queue(run);
  }

  /** Starts no further message of a run. One more settlement frees its slot at the node. */
  lose(token: bigint): void {
    const run = this.byToken.get(token);
    if (run !== undefined) {
      if (this.waiting.delete(run)) {
        this.release(run);
      }
      run.left = [];
      run.lost.abort(new Error("the lease is lost"));
    }
  }

  loseAll(): void {
    this.byToken.forEach((_, token) => this.lose(token));
  }

  /** Releases all messages that have not started, now and later, before their leases expire. */
  drain(): void {
    this.draining = true;
    this.waiting.forEach((run) => this.release(run));
    this.waiting.clear();
  }

  /** Starts the next message, if one waits. The signal aborts if its run is lost. */
  start(): [LeasedMessage, AbortSignal] | undefined {
    const [run] = this.waiting;
    if (run === undefined) {
      return undefined;
    }
    this.waiting.delete(run);
    const message = run.left.shift()!;
    run.inProgress = message.lease;
    return [message, run.lost.signal];
  }

  extend(extension: Settlement): void {
    const run = this.byToken.get(extension.lease!.token);
    if (run !== undefined && !run.lost.signal.aborted && run.inProgress === extension.lease) {
      run.extension = extension;
      this.unsent.push(extension);
    }
  }

  finish(settlement: Settlement): void {
    const run = this.byToken.get(settlement.lease!.token)!;
    run.inProgress = run.extension = undefined;
    this.settle(run, settlement);
    if (run.left.length > 0) {
      this.queue(run);
    }
  }

  answer({ token, id }: SettleResult): void {
    const run = this.byToken.get(token);
    run?.unanswered.delete(id);
    if (run?.unanswered.size === 0 && run.inProgress === undefined && run.left.length === 0) {
      this.byToken.delete(token);
    }
  }

  nextFrame(): Settlement[] {
    return this.unsent.splice(0, FRAME_SETTLEMENTS);
  }

  /** Returns the leases that a new stream must state, and makes all unanswered settlements unsent. */
  resume(): Lease[] {
    const held: Lease[] = [];
    this.unsent = [];
    for (const { unanswered, inProgress, left, extension, lost } of this.byToken.values()) {
      const settlements = [...unanswered.values()];
      this.unsent.push(...settlements);
      if (!lost.signal.aborted) {
        const leases = [...settlements, { lease: inProgress }, ...left];
        held.push(...leases.flatMap(({ lease }) => lease ?? []));
        this.unsent.push(...(extension === undefined ? [] : [extension]));
      }
    }
    return held;
  }

  private queue(run: Held): void {
    if (this.draining) {
      this.release(run);
    } else {
      this.waiting.add(run);
    }
  }

  private release(run: Held): void {
    this.settle(run, settlementOf(run.left[0]!.lease!, Action.RELEASE));
  }

  private settle(run: Held, settlement: Settlement): void {
    run.unanswered.set(settlement.lease!.id, settlement);
    this.unsent.push(settlement);
    if (settlement.action !== Action.ACK) {
      run.left = [];
    }
  }
}
