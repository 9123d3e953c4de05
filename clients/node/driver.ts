// Exposes the client to the tests. The ClientDriver test class defines the commands.
import { rejects } from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import {
  BrokerError,
  Client,
  type Delivery,
  type Message,
  type Publisher,
  type ReceivedMessage,
  type Start,
  type SubjectDescription,
} from "raftbroker";

let client: Client;
let tracked: Publisher;
let trace = {};
const handlerTrace = new AsyncLocalStorage<object>();
let released = false;
let received: ReceivedMessage[];
let free = () => {};
let subscription: AsyncGenerator<Message, void>;

function say(...words: unknown[]): void {
  console.log(words.join(" "));
}

function failed(error: Error): string {
  return `error ${error instanceof BrokerError ? error.reason : ""} ${error.message}`;
}

function described(subject: SubjectDescription): string {
  return `${subject.lastId} ${subject.settings?.maxMessages}`;
}

async function receive(): Promise<void> {
  for await (const message of subscription) {
    say("received", message.id, message.text());
  }
}

async function first(subject: string, start: Start): Promise<Message> {
  for await (const message of client.subscribe(subject, start)) {
    return message;
  }
  throw new Error("the subscription ended without an error");
}

async function handle(group: string, message: Delivery): Promise<void> {
  say("handling", message.subject, message.id, message.attempt, message.lastFailure);
  const body = message.text();
  if (body === "fail") {
    throw new Error("boom");
  } else if (body === "choose" && message.attempt > 1) {
    message.deadLetter("hopeless");
  } else if (body === "choose") {
    released ? message.retry("later", 1) : message.release();
    released = true;
  } else if (body === "hold") {
    await first(group, "earliest");
  } else if (body === "close") {
    void client.close();
    await first(group, "earliest");
  } else if (body === "hang" && message.attempt === 1) {
    await once(message.signal, "abort");
    throw message.signal.reason;
  } else if (body === "stuck") {
    await once(message.signal, "abort");
    say("stopped", message.signal.aborted);
    await new Promise<void>((resolve) => (free = resolve));
  } else if (body === "forever") {
    await new Promise(() => {});
  } else if (body === "forward") {
    if (message.headers.traceparent) {
      handlerTrace.enterWith(message.headers);
    }
    await client.publish(group, "forwarded");
  } else if (body === "free") {
    free();
  }
}

async function listed<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all = [];
  for await (const item of items) {
    all.push(item);
  }
  return all;
}

const commands: Record<string, (...words: string[]) => Promise<unknown>> = {
  async connect(addresses, millis, secrets) {
    const file = (name: string) => `${secrets}/${name}`;
    trace = {};
    client = new Client(addresses.includes(";") ? (addresses as never) : addresses.split(","), {
      timeoutMillis: Number(millis),
      inject: (headers) => Object.assign(headers, trace, handlerTrace.getStore()),
      observe: (e) => say("event", e.method, e.node, e.count, e.millis > 0, e.error === undefined),
      ...(secrets && {
        tls: { caFile: file("ca.crt"), certFile: file("tls.crt"), keyFile: file("tls.key") },
      }),
      ...(existsSync(file("token")) && { token: () => readFileSync(file("token"), "utf8") }),
    });
    tracked = client.publisher();
  },
  close: async () => client.close(),
  async trace(traceparent) {
    trace = { traceparent };
  },
  publish: (subject, body, key, millis) =>
    client.publish(subject, body, {
      idempotencyKey: key,
      expirationSeconds: Number(millis) / 1000,
    }),
  cancel(subject) {
    const signal = AbortSignal.timeout(100);
    return client.publish(subject, "", { signal }).catch((error) => error === signal.reason);
  },
  async stream(subject, count) {
    const publisher = client.publisher();
    const ids = [];
    for (let body = 1; body <= Number(count); body++) {
      ids.push((await publisher.publish(subject, String(body))).id);
    }
    await publisher.close();
    return Promise.all(ids);
  },
  async pipe(subject, body) {
    const publisher = client.publisher();
    const { id } = await publisher.publish(subject, body);
    await publisher.close();
    return id;
  },
  async forget(subject, count, ending) {
    const publisher = client.publisher();
    for (let i = 0; i < Number(count); i++) {
      await publisher.publish(subject, "");
    }
    await (ending === "flush"
      ? publisher.flush()
      : (ending === "close" ? publisher : client).close());
  },
  async track(subject, tag, padding) {
    const { id } = await tracked.publish(subject, tag + " ".repeat(Number(padding)));
    id.then(
      () => say("tracked", subject, tag, "stored"),
      (error) =>
        say("tracked", subject, tag, error.mayHaveHappened ? "unknown" : "rejected", error),
    );
  },
  async fire(subject, count) {
    for (let body = 1; body <= Number(count); body++) {
      void client.publish(subject, String(body));
    }
  },
  async start(subject, count, bytes) {
    for (let i = 0; i < Number(count); i++) {
      client.publish(subject, new Uint8Array(Number(bytes))).then(
        () => say("finished", subject, true),
        () => say("finished", subject, false),
      );
    }
  },
  async awkward(subject) {
    const headers = [
      new Map([["h", "v"]]),
      { h: {} },
      { h: "\ud800" },
      JSON.parse('{"__proto__": "v"}'),
    ];
    for (const options of [
      { idempotencyKey: {} },
      { idempotencyKey: "\ud800" },
      ...headers.map((headers) => ({ headers })),
    ]) {
      await rejects(client.publish(subject, "", options as never), TypeError);
    }
    await rejects(client.publish(subject, "\ud800"), TypeError);
    await rejects(client.consume(subject, undefined as never), TypeError);
    const bytes = new TextEncoder().encode("..abcd..");
    const options = { headers: { h: "v" } };
    const id = client.publish(subject, new Uint16Array(bytes.buffer, 2, 2) as never, options);
    bytes.fill(0);
    options.headers.h = "changed";
    await id;
  },
  async trap() {
    process.once("SIGTERM", () => say("trapped", "SIGTERM"));
  },
  lazy: (group) => client.consume(group, async function* () {}),
  async fetch(subject, id) {
    const message = await client.fetch(subject, Number(id));
    return `${message.id} ${message.text()} ${message.headers.traceparent ?? ""}`;
  },
  async subscribe(subject, from) {
    const start = from === "0" ? "now" : { id: Number(from) };
    subscription = client.subscribe(subject, start, {
      onProgress: (id) => say("progress", id),
      onCaughtUp: () => say("caught-up", subject),
      onRollback: subject.startsWith("handled.")
        ? (point) => say("rollback", subject, point.getTime())
        : undefined,
    });
    receive().catch((error) => say("ended", failed(error)));
  },
  async unsubscribe() {
    await subscription.return();
  },
  broadcast: async (subject, body) => (await client.broadcast(subject, body)).subscriptions,
  reserve: (subject, count) => client.reserve(subject, Number(count)),
  create: (name, max) => client.subjects.create(name, { maxMessages: BigInt(max) }).then(described),
  update: (name, max) => client.subjects.update(name, { maxMessages: BigInt(max) }).then(described),
  describe: (subject) => client.subjects.describe(subject).then(described),
  list: async (prefix) => (await listed(client.subjects.list(prefix))).map((s) => s.subject),
  purge: (subject, id) => client.subjects.purge(subject, Number(id)),
  delete: (subject) => client.subjects.delete(subject),
  async append(subject, bodies, idempotencyKey, lastId) {
    const messages = bodies.split(",").map((text) => {
      const [body, h] = text.split("=");
      return h ? { body, headers: { h } } : body;
    });
    const options = { idempotencyKey, ...(lastId && { expectedLastId: Number(lastId) }) };
    return client
      .append(subject, messages, options)
      .catch((error: BrokerError) =>
        error.lastId === undefined ? failed(error) : `conflict ${error.lastId}`,
      );
  },
  async mix(subject, rounds, size) {
    let body = 0;
    const calls = Array.from({ length: Number(rounds) }).flatMap(() => [
      client.append(
        subject,
        Array.from({ length: Number(size) }, () => String(++body)),
      ),
      client.publish(subject, String(++body)),
    ]);
    return (await Promise.all(calls)).at(-2);
  },
  async read(subject, from) {
    const start = from === "0" ? undefined : { id: Number(from) };
    return (await listed(client.read(subject, start))).map(({ id }) => id);
  },
  async last(subject) {
    const message = await client.last(subject);
    return message ? `${message.id} ${message.text()}` : "none";
  },
  async head(subject) {
    return (await client.head(subject)).lastId;
  },
  async skim(subject) {
    const ends: string[] = [];
    const options = { skipRemoved: true, onEnd: (id: number) => ends.push(`end ${id}`) };
    const kept = await listed(client.read(subject, { id: 1 }, options));
    return [...kept.map(({ id }) => id), ...ends];
  },
  async conditional(subject, lastId, millis) {
    const options = { expectedLastId: Number(lastId), deliverAfterMillis: Number(millis) };
    const message = await client.fetch(subject, await client.publish(subject, "", options));
    const publisher = client.publisher();
    const { id } = await publisher.publish(subject, "", options);
    const head = await id.catch((error: BrokerError) => error.lastId);
    await publisher.close();
    return `${Number(message.deliverAt) - Number(message.publishedAt)} ${head}`;
  },
  async resume(pattern) {
    const { subject, position } = await first(pattern, "earliest");
    return `${subject} ${(await first(pattern, { position })).subject}`;
  },
  group: async (name, pattern) => (await client.groups.create(name, { subjects: [pattern] })).name,
  backlog: async (group) => (await client.groups.describe(group)).backlog,
  ungroup: (group) => client.groups.delete(group),
  async receive(group, max, millis, lease) {
    received = await client.receive(group, Number(max), Number(millis), {
      leaseMillis: Number(lease),
    });
    return received.map((m) => `${m.id} ${m.text()} ${m.attempt}${m.lastFailure}`);
  },
  settle(index, action) {
    const message = received[Number(index)];
    const actions: Record<string, () => Promise<void>> = {
      ack: () => message.ack(),
      retry: () => message.retry("later", 1),
      release: () => message.release(),
      extend: () => message.extend(60_000),
      "dead-letter": () => message.deadLetter("hopeless"),
    };
    return actions[action]();
  },
  async inspect(group, subject) {
    const { groups } = client;
    return [
      (await listed(groups.list())).some(({ name }) => name === group),
      (await groups.workers(group)).reduce((sum, { inFlight }) => sum + inFlight, 0n),
      (await listed(groups.retries(group))).map(({ lastFailure }) => lastFailure),
      (await groups.positions(subject))[0].nextId,
    ].join(" ");
  },
  async repair(group, subject) {
    const { groups } = client;
    const results = [
      (await groups.pause(group)).settings?.paused,
      (await groups.update(group, { maxAttempts: 7 })).settings?.maxAttempts,
      (await listed(groups.deadLetters(group))).map(({ id }) => id),
      new TextDecoder().decode((await groups.readDeadLetter(group, subject, 1)).body),
      await groups.resendDeadLetter(group, subject, 1),
    ];
    await groups.dropDeadLetter(group, subject, 2);
    await groups.seek(group, "now");
    await groups.seekSubject(group, subject, 2);
    return [...results, (await groups.resume(group)).settings?.paused].join(" ");
  },
  async retain(subjects) {
    const { retention } = client;
    const policy = { subjects, limits: { maxMessages: 1n } };
    const { removedMessages } = await retention.dryRun(policy);
    const before = (await retention.list()).length;
    await retention.set(policy);
    const added = (await retention.list()).length - before;
    await retention.delete(subjects);
    return `${removedMessages} ${added} ${(await retention.list()).length - before}`;
  },
  consume: (group, concurrency, drainMillis, handlerMillis) =>
    client.consume(group, (message) => handle(group, message), {
      concurrency: Number(concurrency),
      drainTimeoutMillis: Number(drainMillis),
      handlerTimeoutMillis: Number(handlerMillis),
      onStatus: (status) => say("idle", status.idleBecause),
    }),
};

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...words] = line.split(" ");
  say("answer", (await commands[command](...words).catch(failed)) ?? "ok");
}
