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
 * The base class of the Node.js and browser clients. A client connects on first use. It uses one node at a time and
 * fails over to the next. If you run many clients, shuffle the addresses to spread the load. Before the first response
 * from any node, a call fails fast if no address accepts a connection. After that, calls wait for the nodes to become
 * available again.
 */
export abstract class CommonClient {
  protected readonly nodes: Nodes;
  protected readonly requests: Requests;
  protected readonly publishers = new Set<{ close(): Promise<void> }>();
  private readonly workers = new Map<Worker, Promise<void>>();

  constructor(addresses: readonly string[], options: ClientOptions, connector: Connector) {
    this.nodes = new Nodes(addresses, options, connector);
    this.requests = new Requests(options.inject);
  }

  /**
   * Drains the workers and flushes the publish streams, then cancels all calls and closes all connections. Rejects only
   * with a publisher's unread failures. A handler must not await it.
   */
  async close(): Promise<void> {
    while (this.workers.size > 0) {
      this.workers.forEach((_, worker) => worker.drain());
      // Ignore worker errors here, because each error is reported to the caller of `consume`.
      await Promise.allSettled(this.workers.values());
    }
    const closing = [...this.publishers].map((publisher) => publisher.close());
    if (closing.length > 0) {
      await Promise.allSettled(closing);
    }
    this.nodes.close();
    await Promise.all(closing);
  }

  /**
   * Publishes one message and resolves to its ID once a majority of replicas have persisted it. Retries, failing over
   * between nodes, until the timeout expires. If `mayHaveHappened` is true for the error, the message may or may not
   * have been published; it is safe to retry with the same idempotency key.
   *
   * In Node.js, all calls share one stream, and a subject's messages are stored in call order. In a browser, await each
   * call to preserve the order.
   */
  abstract publish(
    subject: string,
    body: Uint8Array | string,
    options?: PublishOptions & CallOptions,
  ): Promise<number>;

  /** Resolves to one message. A message is visible on every node once its publish has completed. */
  async fetch(subject: string, id: number, options: CallOptions = {}): Promise<Message> {
    const request = { subject, id: BigInt(id) };
    return messageOf(await call(this.nodes, Broker.method.fetch, request, options));
  }

  /** Delivers a message at most once to the current subscribers on all nodes. The message is not stored. */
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

  /**
   * Reserves 1 to 1,000,000 IDs that will never be assigned to a message, and resolves to the last
   * reserved ID.
   */
  async reserve(subject: string, count: number, { signal }: CallOptions = {}): Promise<number> {
    const request = { subject, count };
    const answer = await call(this.nodes, Broker.method.incIdx, request, { signal, once: true });
    return numberOf(answer.newIdx);
  }

  /**
   * Yields the messages of a subject in ID order, without gaps or duplicates, until `break` or `return()`. If its node
   * fails, it resumes on the next node. It throws a BrokerError if a node rejects the subscription or none accepts it
   * within the timeout:
   *
   *     for await (const message of client.subscribe("orders", "earliest")) {
   *       // A slow loop slows the subscription down, and uses no memory here or at the node.
   *     }
   *
   * With a pattern such as "orders.>", it yields the messages of all matching subjects, in ID order per subject.
   */
  subscribe(
    subject: string,
    start: Start = "now",
    options: SubscribeOptions = {},
  ): AsyncGenerator<Message, void> {
    const returned = new AbortController();
    const messages = this.messages(subject, start, options, returned.signal);
    // Override return(), because the built-in version waits for the next message, which may never
    // arrive.
    const finish = messages.return.bind(messages);
    messages.return = (value) => {
      returned.abort();
      return finish(value);
    };
    return messages;
  }

  /**
   * Delivers a group's messages to a handler and settles them. Messages of one subject are processed sequentially,
   * unless the group is unordered. If its node fails, the worker keeps its messages and tries other nodes indefinitely.
   * It renews each message's lease until the handler returns or reaches `handlerTimeoutMillis`. Renewal runs on the
   * event loop, so a handler must not block it.
   *
   * SIGTERM, `options.signal` and `close` drain the worker: it starts no new messages, and the promise resolves once
   * the messages in progress are settled. It rejects with a BrokerError, without waiting for handlers, if a node
   * rejects the worker (GROUP_NOT_FOUND), if no node accepts its initial connection, if all handlers are stuck, or if
   * draining exceeds `drainTimeoutMillis`.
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
