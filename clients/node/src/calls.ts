import {
  create,
  type DescMessage,
  type DescMethodUnary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { Attempt } from "./attempt.js";
import { Broker, type MessageResponse } from "./contract/broker_pb.js";
import { BrokerError } from "./errors.js";
import { type Start, type Cursor, cursorAfter, isBeyond, subscribeRequest } from "./message.js";
import type { Nodes } from "./nodes.js";
import type { CallOptions, ReadOptions } from "./options.js";
import { Retries } from "./retries.js";
import { HEAD_BEHIND } from "./warnings.js";

/**
 * Sends a request to each node in turn until a node responds or rejects it, or the timeout expires.
 * If `once` is set, a request that may have reached a node is not retried. `pollMillis` extends the
 * timeouts for a long poll.
 */
export async function call<I extends DescMessage, O extends DescMessage>(
  nodes: Nodes,
  method: DescMethodUnary<I, O>,
  request: MessageInitShape<I>,
  {
    signal,
    once,
    pollMillis = 0,
  }: CallOptions & { readonly once?: boolean; readonly pollMillis?: number },
): Promise<MessageShape<O>> {
  // Encode the request here, because an encoding error inside the transport would look like an outage.
  const bytes = toBinary(method.input, create(method.input, request)).length;
  const retries = new Retries(nodes, pollMillis);
  let isInDoubt = false;
  for (;;) {
    const node = nodes.current;
    const attempt = new Attempt(nodes, node, method, signal);
    let final = false;
    let failure: BrokerError;
    try {
      attempt.limit(Math.min(retries.allowanceMillis(bytes), retries.leftMillis) + pollMillis);
      if (once) {
        await attempt.run(() => node.connect());
        attempt.limit(retries.leftMillis);
        final = true;
      }
      const { message } = await attempt.run(() =>
        node.transport.unary(method, attempt.signal, undefined, undefined, request),
      );
      attempt.report(1);
      return message;
    } catch (cause) {
      failure = attempt.failed(cause);
    } finally {
      attempt.end();
    }
    if (final && failure.mayHaveHappened) {
      throw failure;
    }
    isInDoubt ||= method.name === Broker.method.publish.name && failure.mayHaveHappened;
    // Another call has advanced the epoch, which the next attempt uses.
    if (failure.reason !== "PUBLISHER_FENCED") {
      await retries.wait(isInDoubt ? failure.inDoubt() : failure, signal);
    }
  }
}

/** Yields the items of a paginated list RPC. Results are fetched one page at a time. */
export async function* pages<Page extends { nextPageToken: string }, Item>(
  read: (pageToken: string) => Promise<Page>,
  itemsOf: (page: Page) => Item[],
): AsyncGenerator<Item> {
  let pageToken = "";
  do {
    const page = await read(pageToken);
    yield* itemsOf(page);
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
}

/**
 * Yields the frames of a subscription. After a stream failure, it resumes after the last frame yielded. A
 * read ends once it has caught up, and fails if no frame arrives within the timeout.
 */
export async function* batches(
  nodes: Nodes,
  subject: string,
  start: Start,
  read: ReadOptions | undefined,
  signal: AbortSignal,
): AsyncGenerator<MessageResponse[]> {
  let retries = new Retries(nodes);
  let cursor: Cursor = { start };
  const endAtHead = read !== undefined;
  for (;;) {
    const skipRemoved = read?.skipRemoved ?? false;
    const request = { ...subscribeRequest(subject, cursor, endAtHead), skipRemoved };
    const attempt = new Attempt(nodes, nodes.current, Broker.method.subscribeBatches, signal);
    let served = false;
    let failure: BrokerError;
    try {
      attempt.limit(Math.min(retries.allowanceMillis(), retries.leftMillis));
      const next = await attempt.open(Broker.method.subscribeBatches, only(request));
      for (;;) {
        attempt.limit(endAtHead ? retries.leftMillis : nodes.silenceMillis);
        const { messages } = await next();
        // Suspend the idle timeout while the caller processes messages.
        attempt.limit(undefined);
        const progress = messages.flatMap((frame) => frame.progress ?? []);
        attempt.report(messages.length - progress.length);
        if (endAtHead && !progress.every((one) => one.caughtUp || one.catchingUp || one.rollback)) {
          throw BrokerError.outdated(attempt.node.address, "read");
        }
        if (!served && isBeyond(cursor, messages[0]!)) {
          console.warn(`${HEAD_BEHIND}: subject=${subject}`);
        }
        served = true;
        cursor = messages.reduce(cursorAfter, cursor);
        yield messages;
        if (endAtHead) {
          if (progress.some(({ caughtUp }) => caughtUp)) {
            return;
          }
          retries = new Retries(nodes);
        }
      }
    } catch (cause) {
      failure = attempt.failed(cause);
    } finally {
      attempt.end();
    }
    if (served && !endAtHead) {
      retries = new Retries(nodes);
    }
    await retries.wait(failure, signal);
  }
}

export async function* only<T>(item: T): AsyncGenerator<T> {
  yield item;
}
