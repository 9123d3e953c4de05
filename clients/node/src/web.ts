import { create } from "@bufbuild/protobuf";
import type { Interceptor } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";
import { call } from "./calls.js";
import { CommonClient } from "./client.js";
import { Broker, PublisherEpochSchema, type PublishRequest } from "./contract/broker_pb.js";
import type { Handler } from "./delivery.js";
import { BrokerError } from "./errors.js";
import { numberOf } from "./message.js";
import type { Node } from "./nodes.js";
import type { CallOptions, ClientOptions, ConsumeOptions } from "./options.js";
import { ReceiveWorker } from "./receive.js";
import { randomId } from "./requests.js";

export { Code } from "@connectrpc/connect";
export { type GroupStatus, GroupStatus_Idle as Idle } from "./contract/broker_pb.js";
export type { Delivery, Handler } from "./delivery.js";
export { BrokerError } from "./errors.js";
export type { AppendMessage, Head, Message, Reach, Start } from "./message.js";
export type * from "./options.js";
export { newKey } from "./requests.js";

/**
 * A client for a RaftBroker cluster in a browser. It uses gRPC-web, so its nodes are the Envoy proxies in front of the
 * cluster.
 */
export class Client extends CommonClient {
  /** Shared by all requests, so that each attempt has the current epoch. */
  private readonly publisher = create(PublisherEpochSchema, { id: randomId() });

  /** @param urls the URL of each Envoy, for example https://broker.example:8443 */
  constructor(urls: readonly string[], options: ClientOptions = {}) {
    super(urls, options, envoy);
  }

  protected async send(request: PublishRequest, options: CallOptions): Promise<number> {
    request.publisher = this.publisher;
    try {
      return numberOf((await call(this.nodes, Broker.method.publish, request, options)).id);
    } catch (failure) {
      // The next epoch keeps this message from being stored after later ones.
      this.publisher.epoch += failure instanceof BrokerError && !failure.mayHaveHappened ? 0 : 1;
      throw failure;
    }
  }

  async consume(group: string, handler: Handler, options: ConsumeOptions = {}): Promise<void> {
    await this.work(new ReceiveWorker(this.nodes, group, "", false, handler, options));
  }
}

function envoy(baseUrl: string, interceptors: Interceptor[]): Node {
  if (!/^https?:\/\//.test(baseUrl) || !URL.canParse(baseUrl)) {
    throw new TypeError(`"${baseUrl}" is not an Envoy proxy URL; use https://host:port`);
  }
  // The browser owns the connections, and does not expose their state.
  return {
    address: baseUrl,
    transport: createGrpcWebTransport({ baseUrl, interceptors, fetch: explainedFetch }),
    isConnected: () => false,
    connect: async () => {},
    close: () => {},
    renewed() {
      return this;
    },
  };
}

/**
 * Wraps fetch so that its error message lists both possible causes of a failure, which scripts in a
 * browser cannot distinguish.
 */
const explainedFetch: typeof fetch = (url, request) =>
  fetch(url, request).catch((cause: unknown) => {
    throw new Error("no response, or this page's origin is not allowed", { cause });
  });
