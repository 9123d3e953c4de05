import {
  Settlement_Action as Action,
  type Lease,
  type LeasedMessage,
  type Batch,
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
 * The batches of a worker, from their arrival to the result of their last settlement. Decides which message may start, and which
 * settlements must be sent.
 */
export class Batches {
  draining = false;
  private readonly byToken = new Map<bigint, Held>();
  /** The batches that have messages left, and none in progress. */
  private readonly waiting = new Set<Held>();
  private unsent: Settlement[] = [];

  /** Whether the worker drains, and every message has a result or was dropped. */
  get isDrained(): boolean {
    return this.draining && this.byToken.size === 0;
  }

  add({ messages }: Batch): void {
    const batch = { left: [...messages], unanswered: new Map(), lost: new AbortController() };
    this.byToken.set(messages[0]!.lease!.token, batch);
    this.queue(batch);
  }

  /** Starts no further message of a batch. One more settlement frees its slot at the node. */
  lose(token: bigint): void {
    const batch = this.byToken.get(token);
    if (batch !== undefined) {
      if (this.waiting.delete(batch)) {
        this.release(batch);
      }
      batch.left = [];
      batch.lost.abort(new Error("the lease is lost"));
    }
  }

  loseAll(): void {
    this.byToken.forEach((_, token) => this.lose(token));
  }

  /** Releases all messages that have not started, now and later, before their leases expire. */
  drain(): void {
    this.draining = true;
    this.waiting.forEach((batch) => this.release(batch));
    this.waiting.clear();
  }

  /** Starts the next message, if one waits. The signal aborts if its batch is lost. */
  start(): [LeasedMessage, AbortSignal] | undefined {
    const [batch] = this.waiting;
    if (batch === undefined) {
      return undefined;
    }
    this.waiting.delete(batch);
    const message = batch.left.shift()!;
    batch.inProgress = message.lease;
    return [message, batch.lost.signal];
  }

  extend(extension: Settlement): void {
    const batch = this.byToken.get(extension.lease!.token);
    if (batch !== undefined && !batch.lost.signal.aborted && batch.inProgress === extension.lease) {
      batch.extension = extension;
      this.unsent.push(extension);
    }
  }

  finish(settlement: Settlement): void {
    const batch = this.byToken.get(settlement.lease!.token)!;
    batch.inProgress = batch.extension = undefined;
    this.settle(batch, settlement);
    if (batch.left.length > 0) {
      this.queue(batch);
    }
  }

  answer({ token, id }: SettleResult): void {
    const batch = this.byToken.get(token);
    batch?.unanswered.delete(id);
    if (batch?.unanswered.size === 0 && batch.inProgress === undefined && batch.left.length === 0) {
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

  private queue(batch: Held): void {
    if (this.draining) {
      this.release(batch);
    } else {
      this.waiting.add(batch);
    }
  }

  private release(batch: Held): void {
    this.settle(batch, settlementOf(batch.left[0]!.lease!, Action.RELEASE));
  }

  private settle(batch: Held, settlement: Settlement): void {
    batch.unanswered.set(settlement.lease!.id, settlement);
    this.unsent.push(settlement);
    if (settlement.action !== Action.ACK) {
      batch.left = [];
    }
  }
}
