import type { Code } from "@connectrpc/connect";
import { Attempt } from "./attempt.js";
import { Broker } from "./contract/broker_pb.js";
import type { Status } from "./contract/google/rpc/status_pb.js";
import { BrokerError } from "./errors.js";
import type { Nodes } from "./nodes.js";
import { randomId } from "./requests.js";
import { type Frame, type Link, type Outgoing, Sender, TICK } from "./sender.js";

const METHOD = Broker.method.publishStream;
const RESULTS_HEADER = "publish-results";

/** Connects a sender to gRPC and to the clock. */
export class PublishStream implements Link {
  readonly sender: Sender;
  /** The current or last call. */
  private attempt: Attempt | undefined;
  private wake = () => {};
  private ticker: ReturnType<typeof setTimeout> | undefined;
  readonly newPublisherId = randomId;

  constructor(private readonly nodes: Nodes) {
    this.sender = new Sender(this, nodes.timeoutMillis);
  }

  add(message: Outgoing): void {
    const now = performance.now();
    this.sender.add(now, message);
    this.advance(now);
  }

  private advance(now = performance.now()): void {
    this.sender.advance(now);
    this.wake();
    if (!this.sender.isIdle) {
      this.ticker ??= setTimeout(() => {
        this.ticker = undefined;
        this.advance();
      }, TICK);
    }
  }

  private async run(attempt: Attempt): Promise<void> {
    try {
      await attempt.run(() => attempt.node.connect());
      attempt.signal.throwIfAborted();
      this.sender.onConnected();
      const headers = { [RESULTS_HEADER]: "unordered" };
      const next = await attempt.open(METHOD, this.frames(attempt.signal), headers);
      if (!attempt.signal.aborted && attempt.headers?.has(RESULTS_HEADER)) {
        this.sender.onAccepted();
      }
      for (let response = await next(); !attempt.signal.aborted; response = await next()) {
        attempt.report(response.results.length);
        this.sender.onResponse(performance.now(), response);
        this.advance();
      }
    } catch (cause) {
      if (!attempt.signal.aborted) {
        this.sender.onBroken(performance.now(), attempt.errorOf(cause));
        this.advance();
      }
    }
  }

  /** Yields a frame each time the stream has written the previous one. Meanwhile, messages accumulate. */
  private async *frames(ended: AbortSignal): AsyncGenerator<Frame> {
    while (!ended.aborted) {
      const frame = this.sender.nextFrame(performance.now());
      if (frame) {
        yield frame;
      } else {
        await new Promise<void>((resolve) => (this.wake = resolve));
      }
    }
  }

  private get address(): string {
    return (this.attempt?.node ?? this.nodes.current).address;
  }

  open(): void {
    void this.run((this.attempt = new Attempt(this.nodes, this.nodes.toPublishAt, METHOD)));
  }

  close(): void {
    this.attempt?.end();
    this.wake();
  }

  report(failure: BrokerError): void {
    this.attempt?.report(0, failure);
  }

  follow(leader: string): boolean {
    return leader !== this.address && this.nodes.follow(leader);
  }

  failOver(): void {
    this.nodes.preferOtherThan(this.address);
  }

  decode(rejection: Status): BrokerError {
    return BrokerError.refusal(rejection, this.address);
  }

  localError(code: Code, text: string): BrokerError {
    return BrokerError.local(this.address, code, text);
  }

  nodeCount(): number {
    return this.nodes.count;
  }

  hasResponded(): boolean {
    return this.nodes.answered;
  }
}
