import { create } from "@bufbuild/protobuf";
import { AppendSchema, type PublishRequest, PublishRequestSchema } from "./contract/broker_pb.js";
import type { AppendMessage } from "./message.js";
import type { ClientOptions, PublishOptions } from "./options.js";

const MAX_SECONDS = 2 ** 31 - 1;
const KEY_PAUSE_MILLIS = 1000;
const UTF8 = new TextEncoder();

/**
 * Generates a unique idempotency key. Avoids crypto.randomUUID, which is available only on HTTPS
 * pages.
 */
export function newKey(): string {
  return Array.from(crypto.getRandomValues(new Uint32Array(4)), (n) => n.toString(36)).join("-");
}

/** Returns a copy of the body's bytes, because the request may be sent again after the caller has reused its buffer. */
function bytesOf(body: unknown): Uint8Array {
  if (typeof body === "string") {
    return UTF8.encode(checked("the body", body));
  }
  if (!ArrayBuffer.isView(body)) {
    throw new TypeError(`the body is of type ${typeof body}; pass a string or a Uint8Array`);
  }
  return new Uint8Array(body.buffer, body.byteOffset, body.byteLength).slice();
}

/** Rejects input that the encoder would silently alter. */
function checked(what: string, text: unknown): string {
  if (typeof text !== "string") {
    throw new TypeError(`${what} is of type ${typeof text}; pass a string`);
  }
  if (/\p{Surrogate}/u.test(text)) {
    throw new TypeError(`${what} has a lone surrogate, which UTF-8 cannot encode`);
  }
  return text;
}

function checkedHeaders(headers: Readonly<Record<string, string>>): typeof headers {
  if (typeof headers !== "object" || Symbol.iterator in headers) {
    throw new TypeError(
      "the headers are not a plain object; convert a Map with Object.fromEntries",
    );
  }
  for (const [name, value] of Object.entries(headers)) {
    if (name === "__proto__") {
      throw new TypeError("a header is named __proto__, which JavaScript would drop; rename it");
    }
    checked("a header name", name);
    checked(`the header ${name}`, value);
  }
  return headers;
}

/**
 * Generates idempotency keys. The keys start with # and are sequential, which lets nodes store
 * dozens of keys in one row.
 *
 * Processes that are restored from one snapshot must not continue the same sequence, or nodes would
 * drop their messages as duplicates. The random prefix is therefore drawn on first use, and again
 * after a pause. Only the wall clock includes the time spent in a snapshot.
 */
class KeyGenerator {
  private prefix = "";
  private count = 0;
  private usedAt = -Infinity;

  next(): string {
    const now = Date.now();
    if (Math.abs(now - this.usedAt) >= KEY_PAUSE_MILLIS) {
      // Include the precise time, because a snapshot may also copy OpenSSL's random state.
      const nanos = Math.round(1e6 * performance.now()) % 1e9;
      this.prefix = `#${newKey()}-${now.toString(36)}${nanos.toString(36)}-`;
    }
    this.usedAt = now;
    return this.prefix + (++this.count).toString(36);
  }
}

/** Builds requests. */
export class Requests {
  private readonly keys = new KeyGenerator();

  constructor(private readonly inject: ClientOptions["inject"]) {}

  build(subject: string, body: Uint8Array | string, options: PublishOptions): PublishRequest {
    const seconds = options.expirationSeconds ?? 0;
    if (!(seconds >= 0 && seconds <= MAX_SECONDS)) {
      throw new RangeError(`expirationSeconds is ${seconds}; it must be 0 to ${MAX_SECONDS}`);
    }
    const headers = {};
    this.inject?.(headers);
    return create(PublishRequestSchema, {
      subject: checked("the subject", subject),
      body: bytesOf(body),
      idempotencyKey:
        checked("the idempotency key", options.idempotencyKey ?? "") || this.keys.next(),
      headers: { ...checkedHeaders(headers), ...checkedHeaders(options.headers ?? {}) },
      expirationSeconds: Math.ceil(seconds),
      ...(options.expectedLastId !== undefined && {
        expectedLastId: BigInt(options.expectedLastId),
      }),
      deliverAfterMillis: BigInt(Math.ceil(options.deliverAfterMillis ?? 0)),
    });
  }

  buildAppend(
    subject: string,
    messages: readonly AppendMessage[],
    options: PublishOptions,
  ): PublishRequest {
    if (!Array.isArray(messages as unknown)) {
      throw new TypeError(`the messages are of type ${typeof messages}; pass an array`);
    }
    const request = this.build("", "", options);
    const append = create(AppendSchema, {
      subject: checked("the subject", subject),
      messages: Array.from(messages, (message) => {
        const { body, headers = {} } =
          typeof message === "object" && "body" in message ? message : { body: message };
        return { body: bytesOf(body), headers: { ...request.headers, ...checkedHeaders(headers) } };
      }),
    });
    return { ...request, headers: {}, append };
  }
}

/** Returns a random ID other than 0. */
export function randomId(): bigint {
  return crypto.getRandomValues(new BigUint64Array(1))[0] || 1n;
}
