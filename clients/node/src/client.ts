import { batches, call } from "./calls.js";
import { Broker } from "./contract/broker_pb.js";
import type { Handler } from "./delivery.js";
import { type Message, messageOf, numberOf, type Reach, type Start } from "./message.js";
import { type Connector, Nodes } from "./nodes.js";
import type {
  CallOptions,
  ClientOptions,
  ConsumeOptions,
  PublishOptions,
  SubscribeOptions,
} from "./options.js";
import { Requests } from "./requests.js";
import { warnOfRollback } from "./warnings.js";
import type { Worker } from "./worker.js";

/**
 * What the clients for Node.js and for browsers share. A client connects on first use, and uses one node until that fails, then
 * the next one. If you run many clients, shuffle the addresses to spread the load. Until a node has answered once, a call fails
 * as soon as no address accepts a connection. Later, calls wait for the nodes to return.
 */
export abstract class CommonClient {
  protected readonly nodes: Nodes;
  protected readonly requests: Requests;
  private readonly workers = new Map<Worker, Promise<void>>();

  constructor(addresses: readonly string[], options: ClientOptions, connector: Connector) {
    this.nodes = new Nodes(addresses, options, connector);
    this.requests = new Requests(options.inject);
  }

  /** Drains the workers and waits for them, then ends all calls and connections. Never rejects. A handler must not await it. */
  async close(): Promise<void> {
    while (this.workers.size > 0) {
      this.workers.forEach((_, worker) => worker.drain());
      // Each caller of `consume` gets the failure of its worker.
      await Promise.allSettled(this.workers.values());
    }
    this.nodes.close();
  }

  /**
   * Publishes one message and resolves to its id, once a majority of the replicas have it on disk. It repeats the call, also at
   * other nodes, until the timeout. If `mayHaveHappened` is true for the error, the message may or may not have been published;
   * publish it again with the same key to be certain.
   */
  async publish(
    subject: string,
    body: Uint8Array | string,
    options: PublishOptions & CallOptions = {},
  ): Promise<number> {
    const request = this.requests.build(subject, body, options);
    const { id, leader } = await call(this.nodes, Broker.method.publish, request, options);
    this.nodes.follow(leader);
    return numberOf(id);
  }

  /** Resolves to one message. It finds every message whose publish has resolved, at any node. */
  async fetch(subject: string, id: number, options: CallOptions = {}): Promise<Message> {
    const request = { subject, id: BigInt(id) };
    return messageOf(await call(this.nodes, Broker.method.fetch, request, options));
  }

  /** Delivers a message at most once to the current subscribers on all nodes. It stores nothing. */
  async broadcast(
    subject: string,
    body: Uint8Array | string,
    options: Pick<PublishOptions, "headers"> & CallOptions = {},
  ): Promise<Reach> {
    const request = this.requests.build(subject, body, options);
    const answer = await call(this.nodes, Broker.method.broadcast, request, {
      ...options,
      once: true,
    });
    return { subscriptions: answer.reached, unreachableNodes: answer.unreachableNodes };
  }

  /** Reserves 1 to 1,000,000 ids that will never have a message, and resolves to the last of them. */
  async reserve(subject: string, count: number, { signal }: CallOptions = {}): Promise<number> {
    const request = { subject, count };
    const answer = await call(this.nodes, Broker.method.incIdx, request, { signal, once: true });
    return numberOf(answer.newIdx);
  }

  /**
   * Yields the messages of a subject in id order, without gaps or duplicates, until `break` or `return()`. If its node fails, it
   * resumes at the next node. It throws a BrokerError if a node refuses the subscription or none accepts it within the timeout:
   *
   *     for await (const message of client.subscribe("orders", "earliest")) {
   *       // A slow loop slows the subscription down, and uses no memory here or at the node.
   *     }
   *
   * With a pattern such as "orders.>", it yields all matching subjects, each in id order.
   */
  subscribe(
    subject: string,
    start: Start = "now",
    options: SubscribeOptions = {},
  ): AsyncGenerator<Message, void> {
    const returned = new AbortController();
    const messages = this.messages(subject, start, options, returned.signal);
    // A generator's own return() waits for the next message, which may never come.
    const finish = messages.return.bind(messages);
    messages.return = (value) => {
      returned.abort();
      return finish(value);
    };
    return messages;
  }

  /**
   * Passes the messages of a group to a handler, and settles them. Messages of one subject are processed one after the other,
   * unless the group is unordered. If its node fails, it keeps its messages and searches for another node, without a time limit.
   * It renews the lease of a message until the handler returns or reaches `handlerTimeoutMillis`. That needs the event loop, so a
   * handler must not block it.
   *
   * SIGTERM, `options.signal` and `close` drain it: it starts no further message, and resolves when the others are settled. It
   * rejects with a BrokerError, without waiting for handlers, if a node refuses it (GROUP_NOT_FOUND), if no node accepts it at
   * first, or if draining exceeds `drainTimeoutMillis`.
   */
  abstract consume(group: string, handler: Handler, options?: ConsumeOptions): Promise<void>;

  protected work(worker: Worker): Promise<void> {
    const ended = worker.run().finally(() => this.workers.delete(worker));
    this.workers.set(worker, ended);
    return ended;
  }

  private async *messages(
    subject: string,
    start: Start,
    {
      signal,
      onProgress,
      onRollback = (point) => warnOfRollback(subject, point),
    }: SubscribeOptions,
    returned: AbortSignal,
  ): AsyncGenerator<Message, void> {
    const ended = signal === undefined ? returned : AbortSignal.any([signal, returned]);
    try {
      for await (const frames of batches(this.nodes, subject, start, ended)) {
        for (const frame of frames) {
          ended.throwIfAborted();
          if (frame.progress === undefined) {
            yield messageOf(frame);
          } else if (frame.progress.rollback) {
            onRollback(new Date(Number(frame.progress.rollback.recoveryPointMillis)));
          } else {
            onProgress?.(numberOf(frame.progress.headId));
          }
        }
      }
    } catch (failure) {
      if (failure !== returned.reason) {
        throw failure;
      }
    }
  }
}
