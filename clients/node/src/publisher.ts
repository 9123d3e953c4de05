import { toBinary } from "@bufbuild/protobuf";
import { Code } from "@connectrpc/connect";
import { type PublishRequest, PublishRequestSchema } from "./contract/broker_pb.js";
import { Receipt, UnreadFailures } from "./failures.js";
import type { Nodes } from "./nodes.js";
import type { PublishOptions } from "./options.js";
import type { Requests } from "./requests.js";
import { Outgoing } from "./sender.js";
import { PublishStream } from "./stream.js";

/** Limits the total size of unfinished messages. */
const WINDOW_BYTES = 10 << 20;

/** Fits the highest configurable body size limit, and headers. A larger message would break the stream. */
const MESSAGE_BYTES = (8 << 20) + (64 << 10);

/** The minimum size at which a message counts, which limits the number of small messages. */
const MIN_BYTES = 512;

/** Added per message of an append, so that a frame stays within a node's 10,000 messages. */
const APPENDED_BYTES = 64;

function tooLarge(bytes: number): string {
  return `the message has ${bytes} bytes, more than any node accepts (${MESSAGE_BYTES}); send less data`;
}

function bytesOf(request: PublishRequest): number {
  const withoutBody = toBinary(PublishRequestSchema, { ...request, body: new Uint8Array() });
  const appended = (request.append?.messages.length ?? 0) * APPENDED_BYTES;
  return Math.max(withoutBody.length + request.body.length + appended, MIN_BYTES);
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
 * with QUOTA_EXCEEDED). A message that times out is never stored after a later message, and does not affect later
 * messages.
 */
export class Publisher {
  private readonly stream: PublishStream;
  private closing = false;
  private closed = false;
  private readonly failures = new UnreadFailures();

  /** The number of bytes in use in the window. Only one caller acquires capacity at a time. */
  private takenBytes = 0;
  private turn = Promise.resolve();
  private onFreed = () => {};

  constructor(
    nodes: Nodes,
    private readonly requests: Requests,
    private readonly onClose: () => void,
  ) {
    this.stream = new PublishStream(nodes);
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
    this.stream.sender.close();
    this.free(WINDOW_BYTES);
    this.onClose();
    this.failures.report();
  }

  /**
   * Publishes one message without waiting for the response. It waits only while 10 MiB or 20,480 messages are
   * unfinished. The `id` promise resolves or rejects as in `Client.publish`. If it is not awaited, `flush` or `close`
   * reports its failure.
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
    const id = new Receipt((resolve, reject) => this.add(request, bytes, true, resolve, reject));
    this.failures.watch(id);
    return { id };
  }

  /**
   * Implements `Client.publish` and `append`. It needs no room in the window, because its caller waits.
   * @internal
   */
  call(request: PublishRequest, signal: AbortSignal | undefined): Promise<number> {
    signal?.throwIfAborted();
    if (this.closing) {
      throw this.stream.localError(Code.Canceled, "the client is closed");
    }
    const bytes = bytesOf(request);
    if (bytes > MESSAGE_BYTES) {
      throw this.stream.localError(Code.ResourceExhausted, tooLarge(bytes));
    }
    this.takenBytes += bytes;
    return new Promise((resolve, reject) =>
      this.add(request, bytes, false, resolve, reject, signal),
    );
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

  private add(
    request: PublishRequest,
    bytes: number,
    isStreamed: boolean,
    resolve: (id: number) => void,
    reject: (failure: unknown) => void,
    signal?: AbortSignal,
  ): void {
    const message = new Outgoing(request, bytes, isStreamed, (result) => {
      signal?.removeEventListener("abort", withdraw);
      this.free(bytes);
      typeof result === "number" ? resolve(result) : reject(result);
    });
    const withdraw = () => {
      reject(signal?.reason);
      this.stream.sender.fail(message, this.stream.localError(Code.Canceled, "aborted"));
    };
    signal?.addEventListener("abort", withdraw);
    this.stream.add(message);
  }
}
