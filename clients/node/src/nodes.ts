import type { Interceptor, Transport } from "@connectrpc/connect";
import type { ClientEvent, ClientOptions } from "./options.js";

/** One node and the connection to it. This is all that differs between Node.js and browsers. */
export interface Node {
  readonly address: string;
  readonly transport: Transport;
  /** Returns whether it is connected, and begins to connect if not. */
  isConnected(): boolean;
  /** Fails if it is certain that no request can be sent. */
  connect(): Promise<void>;
  close(): void;
  /** Returns this node with a new connection, which prefers another address of its name. */
  renewed(): Node;
}

/** A running attempt. */
interface Call {
  readonly node: Node;
  cancel(): void;
}

/**
 * How long a stream may have no frame, unless the timeout is longer. A progress frame comes at least every 10 s, but a large
 * message on a slow link takes longer. Keepalive, which sees single bytes, ends a dead connection sooner.
 */
const SILENCE_MILLIS = 25_000;

/** How long a connection gets before it is replaced. Many calls may fail at the same time. */
const SHORTEST_LIFE_MILLIS = 1_000;

export type Connector = (address: string, interceptors: Interceptor[]) => Node;

/**
 * The nodes that a client knows. All calls use one node until it fails, then the next one. Only publishes go to the leader if a
 * node names it.
 */
export class Nodes {
  readonly timeoutMillis: number;
  /** Whether any node has ever answered, which shows that the addresses are right. */
  answered = false;
  closed = false;
  /** In the order in which to try them: a node that fails becomes the last one. */
  private nodes: readonly Node[];
  private leader: Node | undefined;
  private readonly calls = new Set<Call>();
  /** When each address got its last new connection. */
  private readonly renewedAt = new Map<string, number>();

  constructor(
    addresses: readonly string[],
    private readonly options: ClientOptions,
    connector: Connector,
  ) {
    if (!Array.isArray(addresses) || addresses.length === 0) {
      throw new TypeError(
        `the addresses are ${JSON.stringify(addresses)}; give an array with HOST:PORT of each node`,
      );
    }
    this.timeoutMillis = options.timeoutMillis ?? 30_000;
    if (!(this.timeoutMillis > 0 && this.timeoutMillis < 2 ** 31)) {
      throw new RangeError(
        `timeoutMillis is ${this.timeoutMillis}; it must be 1 to ${2 ** 31 - 1}`,
      );
    }
    const interceptors = options.token === undefined ? [] : [bearer(options.token)];
    this.nodes = addresses.map((address) => connector(address, interceptors));
  }

  get count(): number {
    return this.nodes.length;
  }

  get silenceMillis(): number {
    return Math.max(SILENCE_MILLIS, this.timeoutMillis);
  }

  get current(): Node {
    return this.nodes[0]!;
  }

  /** The leader if it is known, otherwise the current node. */
  get toPublishAt(): Node {
    return this.leader ?? this.current;
  }

  /**
   * Publishes at the leader from now on, because other nodes only forward to it, and returns whether it does. A node whose
   * address the client was not given, or to which it is not connected, may be out of reach.
   */
  follow(address: string): boolean {
    const node = this.nodes.find((known) => known.address === address);
    // If it is not connected yet, a later answer names it again.
    if (this.closed || !node?.isConnected()) {
      return false;
    }
    this.leader = node;
    return true;
  }

  /** Learns from an event at a node, and passes it to the observer. */
  report(node: Node, event: ClientEvent): void {
    if (this.closed) {
      return;
    }
    this.answered ||= event.error?.reason !== "";
    if (event.error?.isOutage) {
      this.leave(node);
    }
    // An exception of the observer is the program's own, not a failure of the call.
    queueMicrotask(() => this.options.observe?.(event));
  }

  /**
   * Tries all other nodes before this one, and then this one on a new connection. Its address may be a name for several nodes, or
   * a proxy, so another connection may reach a node that works.
   */
  leave(node: Node): void {
    if (this.closed || !this.nodes.includes(node)) {
      return; // another call has replaced it
    }
    if (node === this.leader) {
      this.leader = undefined;
    }
    const now = performance.now();
    const due = now - (this.renewedAt.get(node.address) ?? -Infinity) >= SHORTEST_LIFE_MILLIS;
    if (due) {
      this.renewedAt.set(node.address, now);
    }
    this.nodes = [...this.nodes.filter((other) => other !== node), due ? node.renewed() : node];
    this.closeIfUnused(node);
  }

  begin(call: Call): void {
    this.calls.add(call);
  }

  end(call: Call): void {
    this.calls.delete(call);
    this.closeIfUnused(call.node);
  }

  close(): void {
    this.closed = true;
    this.calls.forEach((call) => call.cancel());
    this.nodes.forEach((node) => node.close());
  }

  /** Closes the connection of a node that was replaced, after its last call. */
  private closeIfUnused(node: Node): void {
    if (!this.nodes.includes(node) && ![...this.calls].some((call) => call.node === node)) {
      node.close();
    }
  }
}

function bearer(token: () => string | Promise<string>): Interceptor {
  return (next) => async (request) => {
    request.header.set("authorization", `Bearer ${await token()}`);
    return next(request);
  };
}
