import { create } from "@bufbuild/protobuf";
import { type PublishRequest, PublishRequestSchema } from "./contract/broker_pb.js";
import type { ClientOptions, PublishOptions } from "./options.js";

const MAX_SECONDS = 2 ** 31 - 1;
const UTF8 = new TextEncoder();

/** Generates a unique idempotency key. crypto.randomUUID exists only in pages loaded by HTTPS. */
export function newKey(): string {
  return Array.from(crypto.getRandomValues(new Uint32Array(4)), (n) => n.toString(36)).join("-");
}

/** Builds requests. Generated keys start with # and count up: nodes store dozens of such keys in one row. */
export class Requests {
  private readonly origin = newKey();
  private count = 0;

  constructor(private readonly inject: ClientOptions["inject"]) {}

  build(subject: string, body: Uint8Array | string, options: PublishOptions): PublishRequest {
    const seconds = options.expirationSeconds ?? 0;
    if (!(seconds >= 0 && seconds <= MAX_SECONDS)) {
      throw new RangeError(`expirationSeconds is ${seconds}; it must be 0 to ${MAX_SECONDS}`);
    }
    if (typeof body !== "string" && !ArrayBuffer.isView(body)) {
      throw new TypeError(`the body is of type ${typeof body}; give a string or a Uint8Array`);
    }
    const headers = {};
    this.inject?.(headers);
    return create(PublishRequestSchema, {
      subject,
      // A copy, because the request may be sent again after the caller has reused its buffer.
      body: typeof body === "string" ? UTF8.encode(body) : new Uint8Array(body),
      idempotencyKey: options.key || `#${this.origin}-${(++this.count).toString(36)}`,
      headers: Object.assign(headers, options.headers),
      expirationSeconds: Math.ceil(seconds),
      ...(options.expectedLastId !== undefined && {
        expectedLastId: BigInt(options.expectedLastId),
      }),
      deliverAfterMillis: BigInt(Math.ceil(options.deliverAfterMillis ?? 0)),
    });
  }
}
