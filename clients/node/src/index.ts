import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import type { Interceptor } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { CommonClient } from "./client.js";
import { Connection, Manager } from "./connection.js";
import { ConsumeWorker } from "./consume.js";
import type { PublishRequest } from "./contract/broker_pb.js";
import type { Handler } from "./delivery.js";
import { Groups } from "./groups.js";
import { rotatingLookup } from "./lookup.js";
import type { Node } from "./nodes.js";
import type { CallOptions, ClientOptions, ConsumeOptions, ReceiveOptions } from "./options.js";
import { Publisher } from "./publisher.js";
import { pull, type ReceivedMessage } from "./received.js";
import { Retention } from "./retention.js";
import { drainingOnSigterm } from "./sigterm.js";
import { Subjects } from "./subjects.js";

export { Code } from "@connectrpc/connect";
export { type GroupStatus, GroupStatus_Idle as Idle } from "./contract/broker_pb.js";
export type { Delivery, Handler } from "./delivery.js";
export { BrokerError } from "./errors.js";
export type { AppendMessage, Head, Message, Reach, Start } from "./message.js";
export type * from "./options.js";
export { newKey } from "./requests.js";
export type {
  DeadLetter,
  GroupDescription,
  Position,
  Retry,
  SubjectDescription,
  WorkerDescription,
} from "./contract/admin_pb.js";
export type { GroupSettings, GroupStart } from "./groups.js";
export type { RetentionPolicy } from "./retention.js";
export type { SubjectSettings } from "./subjects.js";
export type { Groups, Publisher, ReceivedMessage, Retention, Subjects };

/**
 * TLS settings, given as the contents of PEM files or as their paths. Files are read for each new
 * connection, so they can be rotated. Without a CA, the client trusts the default CAs of Node.js.
 */
export interface Tls {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly caFile?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
}

/** A client for a RaftBroker cluster in Node.js. */
export class Client extends CommonClient {
  readonly subjects = new Subjects(this.nodes);
  readonly groups = new Groups(this.nodes);
  readonly retention = new Retention(this.nodes);
  private readonly shared = this.publisher();

  /** @param addresses host:port of each node */
  constructor(addresses: readonly string[], options: ClientOptions & { readonly tls?: Tls } = {}) {
    super(addresses, options, (address, interceptors) => node(address, interceptors, options.tls));
    void { ...readingFiles({ ...options.tls }) }; // fails now if a path is wrong
  }

  protected send(request: PublishRequest, { signal }: CallOptions): Promise<number> {
    return this.shared.call(request, signal);
  }

  /**
   * Returns a publish stream, for rates above a few hundred messages per second. Close it before
   * closing the client.
   */
  publisher(): Publisher {
    const publisher: Publisher = new Publisher(this.nodes, this.requests, () =>
      this.publishers.delete(publisher),
    );
    this.publishers.add(publisher);
    return publisher;
  }

  async consume(group: string, handler: Handler, options: ConsumeOptions = {}): Promise<void> {
    const worker = new ConsumeWorker(this.nodes, group, processName(), true, handler, options);
    const work = this.work(worker);
    await ((options.drainOnSigterm ?? true) ? drainingOnSigterm(work, worker.drain) : work);
  }

  /**
   * Resolves to at most `max` messages of a group (1 to 10,000), which the caller settles later. It resolves shortly
   * after the first message arrives. The result is empty if none arrives within the wait time.
   * An ordered group returns at most one message per subject. Unlike `consume`, this method does not renew leases.
   */
  async receive(
    group: string,
    max: number,
    waitMillis: number,
    options: ReceiveOptions = {},
  ): Promise<ReceivedMessage[]> {
    return pull(this.nodes, group, processName(), max, waitMillis, options);
  }
}

function processName(): string {
  return `${hostname().slice(0, 100)}:${process.pid}`;
}

// A connection that is idle for 10 s is pinged, and closed if nothing arrives within 3 s.
const KEEPALIVE = { pingIntervalMs: 10_000, pingTimeoutMs: 3_000 };

// The session memory limit, in megabytes. With the default of 10, Node.js rejects calls while a few large messages are
// being sent.
const MEMORY = { maxSessionMemory: 4_096 };

/** Adds getters that read the TLS files whenever Node.js uses the options to connect. */
function readingFiles<Options extends Tls>(options: Options): Options {
  for (const name of ["ca", "cert", "key"] as const) {
    const path = options[`${name}File`];
    if (path !== undefined) {
      Object.defineProperty(options, name, { enumerable: true, get: () => readFileSync(path) });
    }
  }
  return options;
}

function node(
  address: string,
  interceptors: Interceptor[],
  tls: Tls | undefined,
  lookup = rotatingLookup(),
): Node {
  if (!/^(\[\S+]|[^:\s/,]+):\d{1,5}$/.test(address)) {
    throw new TypeError(`"${address}" is not HOST:PORT; pass each address separately`);
  }
  const baseUrl = `${tls === undefined ? "http" : "https"}://${address}`;
  const connection = new Connection(
    new URL(baseUrl).origin,
    () => new Manager(baseUrl, KEEPALIVE, readingFiles({ ...MEMORY, ...tls, lookup })),
  );
  return {
    address,
    transport: createGrpcTransport({ baseUrl, interceptors, sessionManager: connection }),
    isConnected: () => connection.isConnected(),
    connect: () => connection.ready(),
    close: () => connection.close(),
    renewed() {
      return connection.isConnecting ? this : node(address, interceptors, tls, lookup);
    },
  };
}
