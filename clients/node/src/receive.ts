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

/**
 * A worker in a browser, which cannot stream requests: batches arrive on a Receive stream, and settlements are sent in
 * Settle calls.
 */
export class ReceiveWorker extends Worker {
  protected readonly method: typeof Broker.method.receive = Broker.method.receive;

  protected async workAt(attempt: Attempt, self: Self, firstFrameMillis: number): Promise<void> {
    // Use a separate attempt for the stream. The Receive RPC does not support draining, so a
    // draining worker closes this stream instead. The leases remain valid.
    const stream = new Attempt(this.nodes, attempt.node, this.method, attempt.signal);
    stream.limit(firstFrameMillis);
    try {
      await attempt.run(() =>
        Promise.race([this.settleAll(attempt, stream), this.read(stream, self)]),
      );
    } finally {
      stream.end();
    }
  }

  /**
   * Reads frames from the stream, and rejects if the stream fails. Once the worker is draining, the
   * promise stays pending.
   */
  private async read(stream: Attempt, self: Self): Promise<never> {
    try {
      const next = await stream.open(this.method, only(self));
      for (;;) {
        this.receive(await next(), stream);
      }
    } catch (cause) {
      if (!this.batches.draining) {
        throw cause;
      }
      return new Promise(() => {});
    }
  }

  /**
   * Sends settlements in sequential Settle calls, to preserve their order. New settlements
   * accumulate while a call is in flight.
   */
  private async settleAll(attempt: Attempt, stream: Attempt): Promise<void> {
    while (!attempt.signal.aborted && !this.batches.isDrained) {
      if (this.batches.draining) {
        stream.end();
      }
      // Wait for the stream to connect before settling, because the stream reports the held leases
      // to a new leader.
      const { connected, draining } = this.batches;
      const settlements = connected || draining ? this.batches.nextFrame().settlements : [];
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
      // Drop EXTEND results, because they have the same token and ID as the result of the following
      // settlement.
      const results = message.results.filter((_, i) => settlements[i]!.action !== Action.EXTEND);
      this.answer(results, node);
    } finally {
      attempt.end();
    }
  }
}
