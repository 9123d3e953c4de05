import type {
  DescMessage,
  DescMethod,
  DescMethodStreaming,
  MessageInitShape,
  MessageShape,
} from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { BrokerError } from "./errors.js";
import type { Node, Nodes } from "./nodes.js";

/** Signals that a stream completed with status OK. */
export class StreamEnded extends Error {}

/**
 * A single call or stream to one node. It is aborted by its timeout, by the caller's signal, or by closing the client.
 */
export class Attempt {
  private readonly controller = new AbortController();
  readonly signal: AbortSignal = this.controller.signal;
  /** The stream's response headers, once they have arrived. */
  headers: Headers | undefined;
  private readonly began = performance.now();
  private timer: ReturnType<typeof setTimeout> | undefined;
  readonly cancel = () => this.abort(Code.Canceled, "the client is closed");
  readonly expire = () => this.abort(Code.DeadlineExceeded, "request timed out");

  constructor(
    private readonly nodes: Nodes,
    readonly node: Node,
    private readonly method: DescMethod,
    private readonly caller?: AbortSignal,
  ) {
    // Avoid AbortSignal.any, which makes a long-lived signal retain memory for every attempt.
    caller?.addEventListener("abort", this.cancel);
    nodes.begin(this);
    if (nodes.closed || caller?.aborted) {
      this.cancel();
    }
  }

  /** Replaces the timeout; undefined disables it. */
  limit(millis: number | undefined): void {
    clearTimeout(this.timer);
    if (millis !== undefined) {
      this.timer = setTimeout(this.expire, Math.max(0, millis));
    }
  }

  /**
   * Runs an asynchronous operation, and rejects early if the attempt is aborted. This is needed
   * because the transport ignores the abort signal while connecting.
   */
  run<T>(step: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.signal.throwIfAborted();
      this.signal.onabort = () => reject(this.signal.reason);
      step().then(resolve, reject);
    });
  }

  /** Opens a stream and waits for its headers. Resolves to the function that reads the next frame. */
  async open<I extends DescMessage, O extends DescMessage>(
    method: DescMethodStreaming<I, O>,
    requests: AsyncIterable<MessageInitShape<I>>,
    headers?: Record<string, string>,
  ): Promise<() => Promise<MessageShape<O>>> {
    const response = await this.run(() =>
      this.node.transport.stream(method, this.signal, undefined, headers, requests),
    );
    this.headers = response.header;
    const frames = response.message[Symbol.asyncIterator]();
    return async () => {
      const frame = await this.run(() => frames.next());
      if (frame.done) {
        throw new StreamEnded("the node ended the stream");
      }
      return frame.value;
    };
  }

  /** Reports the number of responses or messages received, or a failure. */
  report(count: number, error?: BrokerError): void {
    const millis = this.method.methodKind === "unary" ? performance.now() - this.began : 0;
    const event = { method: this.method.name, node: this.node.address, count, millis };
    this.nodes.report(this.node, error === undefined ? event : { ...event, error });
  }

  /** Reports and returns a failure. If the caller has aborted the attempt, throws the caller's reason instead. */
  failed(cause: unknown): BrokerError {
    this.caller?.throwIfAborted();
    const failure = this.errorOf(cause);
    this.report(0, failure);
    return failure;
  }

  errorOf(cause: unknown): BrokerError {
    const why: unknown = this.signal.reason ?? cause;
    return why instanceof BrokerError
      ? why
      : BrokerError.of(ConnectError.from(why), this.node.address);
  }

  end(): void {
    this.limit(undefined);
    this.caller?.removeEventListener("abort", this.cancel);
    if (this.method.methodKind !== "unary") {
      this.controller.abort();
    }
    this.nodes.end(this);
  }

  private abort(code: Code, text: string): void {
    this.controller.abort(BrokerError.local(this.node.address, code, text));
  }
}
