import { AsyncResource } from "node:async_hooks";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { type Attempt, StreamEnded } from "./attempt.js";
import { Broker, type ConsumeRequestSchema, type Worker as Self } from "./contract/broker_pb.js";
import type { Delivery, Handler } from "./delivery.js";
import { Worker } from "./worker.js";

type Frame = MessageInitShape<typeof ConsumeRequestSchema>;

/** The Node.js worker, which receives batches and sends settlements on a single Consume stream. */
export class ConsumeWorker extends Worker {
  protected readonly method = Broker.method.consume;
  /** The attempt whose stream was half-closed after draining. */
  private left: Attempt | undefined;
  private readonly caller = new AsyncResource("RaftBrokerWorker");

  /** Runs the handler in a copy of the caller's context, so that `enterWith` affects one message. */
  protected override invoke(handler: Handler, message: Delivery): unknown {
    return this.caller.runInAsyncScope(() =>
      new AsyncResource("RaftBrokerHandler").runInAsyncScope(handler, undefined, message),
    );
  }

  protected async workAt(attempt: Attempt, self: Self, firstFrameMillis: number): Promise<void> {
    attempt.limit(firstFrameMillis);
    // Build the first frame now, so that a transport that connects late cannot take data meant for
    // the next stream.
    const first = { worker: self, ...this.batches.nextFrame() };
    const next = await attempt.open(this.method, this.frames(attempt, first));
    try {
      for (;;) {
        this.receive(await next(), attempt);
      }
    } catch (cause) {
      if (!(cause instanceof StreamEnded && this.left === attempt)) {
        throw cause;
      }
    }
  }

  /**
   * Yields a frame each time the stream has written the previous frame. Meanwhile, settlements accumulate for the next
   * frame.
   */
  private async *frames(attempt: Attempt, first: Frame): AsyncGenerator<Frame> {
    yield first;
    while (!attempt.signal.aborted) {
      if (this.batches.hasUnsent) {
        yield this.batches.nextFrame();
      } else if (this.batches.draining && this.batches.running === 0) {
        this.left = attempt;
        return;
      } else {
        await this.nextChange();
      }
    }
  }
}
