import { Code, ConnectError, type Interceptor, type Transport } from "@connectrpc/connect";
import { TokenError } from "./errors.js";
import type { ClientEvent, ClientOptions } from "./options.js";

/** A node and its connection. This interface hides the differences between Node.js and browsers. */
export interface Node {
  readonly address: string;
  readonly transport: Transport;
  /** Returns whether the node is connected, and starts connecting if not. */
  isConnected(): boolean;
  /** Connects to the node. Rejects only if requests definitely cannot be sent. */
  connect(): Promise<void>;
  close(): void;
  /** Returns this node with a new connection, which prefers a different IP address for the host name. A handshake in progress continues instead. */
  renewed(): Node;
}

/** An in-flight call attempt. */
interface Call {
  readonly node: Node;
  cancel(): void;
}

/**
 * The stream idle timeout. If the client timeout is longer, it applies instead. The value is well
 * above the 10 s progress frame interval, to allow for large messages on slow links. Keepalive
 * pings detect a dead connection sooner.
 */
const SILENCE_MILLIS = 25_000;

/**
 * The minimum age at which a connection may be replaced, so that many simultaneous call failures
 * cause only one reconnect.
 */
const SHORTEST_LIFE_MILLIS = 1_000;

export type Connector = (address: string, interceptors: Interceptor[]) => Node;

/**
 * Tracks the client's nodes and their connections. All calls use the current node and fail over to
 * the next. Publishes are the exception: they go to the leader once a node has returned a leader
 * hint.
 */
export class Nodes {
  readonly timeoutMillis: number;
  /** Whether any node has ever responded, which shows that the addresses are correct. */
  answered = false;
  closed = false;
  /** The nodes in failover order. A failed node moves to the end. */
  private nodes: readonly Node[];
  private preferred: Node | undefined;
  private readonly calls = new Set<Call>();
  /** When the connection to each address was last replaced. */
  private readonly renewedAt = new Map<string, number>();

  constructor(
    addresses: readonly string[],
    private readonly options: ClientOptions,
    connector: Connector,
  ) {
    if (!Array.isArray(addresses) || addresses.length === 0) {
      throw new TypeError(
        `the addresses are ${JSON.stringify(addresses)}; pass an array of HOST:PORT node addresses`,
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

  /** The preferred node, which is usually the leader, or else the current node. */
  get toPublishAt(): Node {
    return this.preferred ?? this.current;
  }

  /** Routes publishes to another node that is connected, or else to the given address. */
  preferOtherThan(address: string): void {
    if (!this.nodes.some((node) => node.address !== address && this.follow(node.address))) {
      this.preferred = this.nodes.find((node) => node.address === address);
    }
  }

  /**
   * Routes future publishes directly to the leader to avoid forwarding, and returns whether it did so. It ignores a
   * leader that is not configured or not connected, because that node may be unreachable.
   */
  follow(address: string): boolean {
    const node = this.nodes.find((known) => known.address === address);
    // Ignore the leader hint until the leader is connected. A later response will repeat the hint.
    if (this.closed || !node?.isConnected()) {
      return false;
    }
    this.preferred = node;
    return true;
  }

  /** Updates the node's state from an event and passes the event to the observer. */
  report(node: Node, event: ClientEvent): void {
    if (this.closed) {
      return;
    }
    this.answered ||= event.error?.reason !== "";
    // A new certificate needs a new connection.
    if (event.error?.isOutage || event.error?.code === Code.Unauthenticated) {
      this.leave(node);
    }
    // Run the observer in a microtask, so that an exception in it cannot fail the call.
    queueMicrotask(() => this.options.observe?.(event));
  }

  /**
   * Moves the node to the end of the failover order and replaces its connection. The address may be a proxy or resolve
   * to several nodes, so a new connection may reach a healthy node.
   */
  leave(node: Node): void {
    if (this.closed || !this.nodes.includes(node)) {
      return; // another call has already replaced the node
    }
    if (node === this.preferred) {
      this.preferred = undefined;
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

  /** Closes a replaced node's connection once its last call completes. */
  private closeIfUnused(node: Node): void {
    if (!this.nodes.includes(node) && ![...this.calls].some((call) => call.node === node)) {
      node.close();
    }
  }
}

function bearer(token: () => string | Promise<string>): Interceptor {
  return (next) => async (request) => {
    try {
      const current = await token();
      if (!current) {
        throw new Error("the token is empty");
      }
      request.header.set("authorization", `Bearer ${current}`);
    } catch (cause) {
      const failure = new TokenError(`the token provider failed: ${cause}`, { cause });
      throw new ConnectError(failure.message, Code.Unavailable, {}, [], failure);
    }
    return next(request);
  };
}
