import { batches, call } from "./calls.js";
import { Broker, type PublishRequest } from "./contract/broker_pb.js";
import type { Handler } from "./delivery.js";
import { BrokerError } from "./errors.js";
import {
  type AppendMessage,
  type Head,
  type Message,
  messageOf,
  numberOf,
  type Reach,
  type Start,
} from "./message.js";
import { type Connector, Nodes } from "./nodes.js";
import type {
  CallOptions,
  ClientOptions,
  ConsumeOptions,
  PublishOptions,
  ReadOptions,
  SubscribeOptions,
} from "./options.js";
import { Requests } from "./requests.js";
import { warnOfRollback } from "./warnings.js";
import type { Worker } from "./worker.js";

const NO_MESSAGE = ["ID_NOT_PUBLISHED", "MESSAGE_EXPIRED", "MESSAGE_REMOVED"];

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
  async publish(
    subject: string,
    body: Uint8Array | string,
    options: PublishOptions & CallOptions = {},
  ): Promise<number> {
    return this.send(this.requests.build(subject, body, options), options);
  }

  /**
   * Publishes 1 to 1,000 messages atomically, and resolves to the last of their consecutive IDs. Together, they must
   * fit the body size limit. The options apply to the whole append, and `headers` are added to each message. An append
   * is retried and ordered like one `publish` call.
   */
  async append(
    subject: string,
    messages: readonly AppendMessage[],
    options: PublishOptions & CallOptions = {},
  ): Promise<number> {
    return this.send(this.requests.buildAppend(subject, messages, options), options);
  }

  /** Resolves to one message. A message is visible on every node once its publish has completed. */
  async fetch(subject: string, id: number, options: CallOptions = {}): Promise<Message> {
    const request = { subject, id: BigInt(id) };
    return messageOf(await call(this.nodes, Broker.method.fetch, request, options));
  }

  /**
   * Resolves to the subject's last message, or to undefined if it has no message, or if the last message has expired or
   * was removed. Like `fetch`, it sees every completed publish.
   */
  async last(subject: string, options: CallOptions = {}): Promise<Message | undefined> {
    const found = await this.fetchLast(subject, options);
    return found instanceof BrokerError ? undefined : found;
  }

  /** Resolves to the last message like `last`, and also to its ID if it is gone. Needs 1.5 nodes. */
  async head(subject: string, options: CallOptions = {}): Promise<Head> {
    const found = await this.fetchLast(subject, options);
    if (!(found instanceof BrokerError)) {
      return { lastId: found.id, message: found };
    }
    if (found.lastId === undefined) {
      throw BrokerError.outdated(found.node, "head", "1.5");
    }
    return { lastId: found.lastId, message: undefined };
  }

  private async fetchLast(subject: string, options: CallOptions): Promise<Message | BrokerError> {
    try {
      return messageOf(
        await call(this.nodes, Broker.method.fetch, { subject, last: true }, options),
      );
    } catch (failure) {
      if (!(failure instanceof BrokerError)) {
        throw failure;
      }
      if (NO_MESSAGE.includes(failure.reason)) {
        return failure;
      }
      throw failure.reason === "ID_INVALID" ? BrokerError.outdated(failure.node, "last") : failure;
    }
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
    return returnable((returned) => this.messages(subject, start, undefined, options, returned));
  }

  /**
   * Yields the messages of a subject or pattern like `subscribe`, and ends once it has caught up. By then, it has
   * yielded every message that was acknowledged before the loop began, and it never ends inside an append. It fails if
   * it makes no progress within the timeout.
   *
   * A read of one subject fails with MESSAGE_REMOVED if a message after its start has expired or was removed, unless
   * `skipRemoved` is set.
   */
  read(
    subject: string,
    start: Start = "earliest",
    options: ReadOptions = {},
  ): AsyncGenerator<Message, void> {
    return returnable((returned) => this.messages(subject, start, options, options, returned));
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

  protected abstract send(request: PublishRequest, options: CallOptions): Promise<number>;

  protected work(worker: Worker): Promise<void> {
    const ended = worker.run().finally(() => this.workers.delete(worker));
    this.workers.set(worker, ended);
    return ended;
  }

  private async *messages(
    subject: string,
    start: Start,
    read: ReadOptions | undefined,
    {
      signal,
      onProgress,
      onCaughtUp,
      onRollback = (point) => warnOfRollback(subject, point),
    }: SubscribeOptions,
    returned: AbortSignal,
  ): AsyncGenerator<Message, void> {
    const ended = signal === undefined ? returned : AbortSignal.any([signal, returned]);
    try {
      for await (const frames of batches(this.nodes, subject, start, read, ended)) {
        for (const frame of frames) {
          ended.throwIfAborted();
          if (frame.progress === undefined) {
            yield messageOf(frame);
          } else if (frame.progress.rollback) {
            onRollback(new Date(Number(frame.progress.rollback.recoveryPointMillis)));
          } else {
            onProgress?.(numberOf(frame.progress.headId));
            if (frame.progress.caughtUp) {
              read?.onEnd?.(numberOf(frame.progress.headId));
              onCaughtUp?.();
              onCaughtUp = undefined; // the stream of each reconnect catches up again
            }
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

/**
 * Makes a generator's `return()` abort its signal, because the built-in version waits for the next message, which may
 * never arrive.
 */
function returnable(
  start: (returned: AbortSignal) => AsyncGenerator<Message, void>,
): AsyncGenerator<Message, void> {
  const returned = new AbortController();
  const messages = start(returned.signal);
  const finish = messages.return.bind(messages);
  messages.return = (value) => {
    returned.abort();
    return finish(value);
  };
  return messages;
}
