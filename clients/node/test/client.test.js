// Unit tests, which need no broker. They run against the output of `clients/build node`.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http2";
import { createServer as createTcpServer } from "node:net";
import { test } from "node:test";
import { promisify } from "node:util";
import { ConnectError } from "@connectrpc/connect";
import { connectNodeAdapter } from "@connectrpc/connect-node";
import { Batches } from "../dist/batches.js";
import { Settlement_Action as Action, Broker } from "../dist/contract/broker_pb.js";
import { BrokerError, Client, Code } from "../dist/index.js";
import { isBeyond } from "../dist/message.js";
import { Outbox } from "../dist/outbox.js";
import { Requests } from "../dist/requests.js";

const NOBODY = ["127.0.0.1:1"];
const [TIMEOUT, GRACE] = [100, 50];

function deliver(batches, now, ...ids) {
  const messages = ids.map((id) => ({ lease: { subject: "a", id, token: BigInt(now) } }));
  batches.receive({ batches: [{ messages, leaseMillis: 60_000n }], lost: [] }, now);
  return batches.start(now);
}

async function connect(t, methods) {
  const routes = (router) => router.service(Broker, methods);
  const server = createServer(connectNodeAdapter({ routes })).listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = new Client([`127.0.0.1:${server.address().port}`]);
  t.after(() => client.close().finally(() => server.close()));
  return client;
}

for (const [token, code, failures] of [
  ["invalid", Code.Unauthenticated, 10],
  ["revoked", Code.Unauthenticated, 0],
  ["expired", Code.Unavailable, 0],
]) {
  test(`${failures} of 10 messages fail if the first stream's token is ${token}`, async (t) => {
    let frames = 0;
    const client = await connect(t, {
      async *publishStream(requests) {
        for await (const { messages } of requests) {
          if (frames++ === 0 || token === "invalid") {
            if (token !== "invalid") {
              yield { results: [{ id: 1n }] };
            }
            throw new ConnectError(token, code);
          }
          yield { results: messages.map(() => ({ id: 1n })) };
        }
      },
    });
    const publisher = client.publisher();

    const results = await Promise.allSettled(
      Array.from({ length: 10 }, async () => await (await publisher.publish("orders", "x")).id),
    );

    assert.equal(results.filter(({ status }) => status === "rejected").length, failures);
  });
}

test("a process exits once its unawaited publishes are finished, and fails if they failed", async (t) => {
  const stored = [];
  const { nodes } = await connect(t, {
    async *publishStream(requests) {
      for await (const { messages } of requests) {
        yield { results: messages.map(({ subject }) => ({ id: BigInt(stored.push(subject)) })) };
      }
    },
  });
  const program = `import("${new URL("../dist/index.js", import.meta.url)}").then(({ Client }) => {
    const client = new Client([process.argv[1]]);
    ["a", "b"].forEach((subject) => client.publish(subject, ""));
  })`;
  const run = (address) =>
    promisify(execFile)(process.execPath, ["-e", program, address], { timeout: 60_000 });

  await run(nodes.current.address);

  assert.deepEqual(stored, ["a", "b"]);
  await assert.rejects(run(NOBODY[0]), { code: 1, stderr: /UNAVAILABLE/ });
});

test("restarts a stalled connection attempt after a failure", { timeout: 60_000 }, async (t) => {
  let stalled;
  const server = createTcpServer((socket) => {
    stalled ??= socket.resume();
    if (socket !== stalled) {
      socket.resetAndDestroy();
    }
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { nodes } = new Client([`127.0.0.1:${server.address().port}`], { tls: {} });
  const node = nodes.current.renewed();
  t.after(() => {
    node.close();
    server.close();
  });

  await Promise.all([
    assert.rejects(node.connect(), /ECONNRESET/),
    assert.rejects(
      node.transport.unary(Broker.method.fetch, undefined, undefined, {}, {}),
      /ECONNRESET/,
    ),
  ]);
});

for (const accepted of [false, true]) {
  test(`a stream's duration counts as backoff unless it was accepted: ${accepted}`, () => {
    const client = new Client(NOBODY);
    client.nodes.answered = true;
    const publisher = Object.assign(client.publisher(), { accepted });
    const failure = BrokerError.local(NOBODY[0], Code.Unavailable, "");

    assert.equal(publisher.onBroken(failure, performance.now() - 100) > 0, accepted);
  });
}

test("limits unfinished publishes", async () => {
  const client = new Client(NOBODY);
  const body = new Uint8Array(8 << 20);

  const results = await Promise.allSettled(
    Array.from({ length: 32 }, () => client.publish("a", body)),
  );

  assert.equal(
    results.findIndex(({ reason }) => /await earlier/.test(reason)),
    31,
  );
});

test("a drain timeout does not hide the worker's failure", async (t) => {
  const client = await connect(t, {
    async *consume(_, { signal }) {
      const messages = [{ lease: { id: 1n }, message: { id: 1n } }];
      yield { batches: [{ messages, leaseMillis: 60_000n }] };
      await once(signal, "abort");
    },
  });

  await assert.rejects(
    client.consume("jobs", function* () {}, { drainTimeoutMillis: 50 }),
    /returned a generator/,
  );
});

test("flush reports unread failures once", async () => {
  const client = new Client(NOBODY);
  const publisher = client.publisher();
  const { id } = await publisher.publish("orders", "read");
  await publisher.publish("orders", "unread");
  await assert.rejects(async () => await id);

  await assert.rejects(publisher.flush(), { code: Code.Unavailable, message: /^1 of the/ });
  await client.close();
});

test("each message has its own abort signal", () => {
  const batches = new Batches(1, TIMEOUT, GRACE, true, { add() {} });
  const first = deliver(batches, 0, 1n, 2n);
  batches.finish(first, { lease: first.message.lease, action: Action.ACK }, 0);
  const second = batches.start(0);

  batches.tick(TIMEOUT);

  assert.deepEqual([first.stop.signal.aborted, second.stop.signal.aborted], [false, true]);
});

test("a hanging message occupies only one handler", () => {
  const batches = new Batches(2, TIMEOUT, GRACE, true, { add() {} });
  deliver(batches, 0, 1n);
  batches.tick(TIMEOUT);

  deliver(batches, TIMEOUT, 1n);
  deliver(batches, TIMEOUT + GRACE, 1n);

  const actions = batches.nextFrame().settlements.map(({ action }) => action);
  assert.deepEqual(actions, [Action.RETRY, Action.RELEASE, Action.RETRY]);
  assert.equal(batches.allHung(TIMEOUT + GRACE), false);
});

test("rejects a string as subjects", async () => {
  await assert.rejects(new Client(NOBODY).groups.create("g", { subjects: "ab" }), /pass an array/);
});

test("detects a head below the position", () => {
  const resumed = { start: { id: 6 }, lastReceivedMillis: 1n };

  assert.ok(isBeyond(resumed, { progress: { headId: 4n } }));
  assert.ok(!isBeyond(resumed, { progress: { headId: 5n } }));
  assert.ok(!isBeyond({ start: { id: 6 } }, { progress: { headId: 4n } }));
});

// Regression test: all processes restored from one snapshot generated the same keys.
test("keys continue their sequence unless the clock jumps", (t) => {
  let now = Date.now();
  t.mock.method(Date, "now", () => now);
  const requests = new Requests();

  const prefixes = [0, 999, 999, 1000, -1000].map((jump) => {
    now += jump;
    return requests.build("a", "", {}).idempotencyKey.slice(0, -1);
  });

  const firstUses = prefixes.map((prefix) => prefixes.indexOf(prefix));
  assert.deepEqual(firstUses, [0, 0, 0, 3, 4]);
});

/** Starts with a message to b in flight, and two later messages to a, whose retries were rejected. */
class ScriptedOutbox extends Outbox {
  constructor({ holdsCalls = false } = {}) {
    super();
    this.holdsCalls = holdsCalls;
    this.retried = ["b", "a", "a"].map((subject) => this.publish(subject)).slice(1);
    this.answer(BrokerError.local("", Code.Unavailable, ""), 2, 3);
    this.answer(BrokerError.local("", Code.Unavailable, ""), 4, 5);
  }

  publish(subject) {
    return this.add({ subject }, 1, 60_000, () => {});
  }

  answer(failure, ...sequences) {
    this.nextFrame(1000);
    sequences.forEach((sequence) => this.settle({ sequence, id: 1n }, failure, 0));
  }

  subjectsAfterThrottling() {
    this.postpone(120_000);
    this.expire(60_000, "");
    return [...this.pending].map(({ subject }) => subject);
  }
}

test("a failing subject times out behind a throttled message", () => {
  assert.deepEqual(new ScriptedOutbox().subjectsAfterThrottling(), ["b"]);
});

// Regression test: the backlog of a subject that had recovered timed out or was shed.
test("throttling postpones a subject again once it stores a message", () => {
  const outbox = new ScriptedOutbox();

  outbox.answer(undefined, 6);

  assert.deepEqual(outbox.subjectsAfterThrottling(), ["b", "a"]);
});

test("a subject fails until its last message is finished", () => {
  for (const wasIdle of [false, true]) {
    const outbox = new ScriptedOutbox();
    outbox.retried.forEach((message) => outbox.finish(message, 0));

    if (wasIdle) {
      outbox.expire(0, "");
    }
    outbox.publish("a");
    outbox.expire(0, "");

    assert.deepEqual(outbox.subjectsAfterThrottling(), wasIdle ? ["b", "a"] : ["b"]);
  }
});

// Regression test: during an outage, every tick scanned all calls, which blocked the event loop.
test("only the oldest call is checked for a timeout", () => {
  const outbox = new ScriptedOutbox({ holdsCalls: true });
  outbox.retried[1].giveUpAt = 0; // only a scan would find it

  outbox.expire(1, "");

  assert.ok(outbox.pending.has(outbox.retried[1]));
});
