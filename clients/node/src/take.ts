import { Attempt } from "./attempt.js";
import { only } from "./calls.js";
import {
  Settlement_Action as Action,
  Broker,
  type Worker as Self,
  type Settlement,
} from "./contract/broker_pb.js";
import { ATTEMPT_MILLIS } from "./retries.js";
import { Worker } from "./worker.js";

/** A worker in a browser, which cannot send streams: runs arrive on a Take stream, and settlements leave in Settle calls. */
export class TakeWorker extends Worker {
  protected readonly method = Broker.method.take;

  protected async workAt(attempt: Attempt, self: Self, firstFrameMillis: number): Promise<void> {
    // Take cannot drain, so a worker that drains ends this stream. Its leases outlive it.
    const take = new Attempt(this.nodes, attempt.node, this.method, attempt.signal);
    take.limit(firstFrameMillis);
    try {
      await attempt.run(() => Promise.race([this.settleAll(attempt, take), this.take(take, self)]));
    } finally {
      take.end();
    }
  }

  /** Rejects when the stream breaks. Never settles once the worker drains. */
  private async take(take: Attempt, self: Self): Promise<never> {
    try {
      const next = await take.open(this.method, only(self));
      for (;;) {
        this.receive(await next(), take);
      }
    } catch (cause) {
      if (!this.runs.draining) {
        throw cause;
      }
      return new Promise(() => {});
    }
  }

  /** Sends one call at a time, which keeps the order. Meanwhile, settlements collect for the next call. */
  private async settleAll(attempt: Attempt, take: Attempt): Promise<void> {
    while (!attempt.signal.aborted && !this.runs.isDrained) {
      if (this.runs.draining) {
        take.end();
      }
      // A new leader knows the leases only once the stream has stated them.
      const settlements = this.connected || this.runs.draining ? this.runs.nextFrame() : [];
      await (settlements.length > 0 ? this.settle(settlements, attempt) : this.nextChange());
    }
  }

  private async settle(settlements: Settlement[], { node, signal }: Attempt): Promise<void> {
    const method = Broker.method.settle;
    const attempt = new Attempt(this.nodes, node, method, signal);
    try {
      attempt.limit(ATTEMPT_MILLIS);
      const request = { group: this.group, settlements };
      const { message } = await attempt.run(() =>
        node.transport.unary(method, attempt.signal, undefined, undefined, request),
      );
      attempt.report(settlements.length);
      // The result of an extension has the same token and id as that of the settlement after it.
      const results = message.results.filter((_, i) => settlements[i]!.action !== Action.EXTEND);
      this.answer(results, node);
    } finally {
      attempt.end();
    }
  }
}
