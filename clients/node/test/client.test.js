// Unit tests, which need no broker. They run against the output of `clients/build node`.
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http2";
import { connect as connectTcp, createServer as createTcpServer } from "node:net";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { promisify } from "node:util";
import { ConnectError } from "@connectrpc/connect";
import { connectNodeAdapter } from "@connectrpc/connect-node";
import { Batches } from "../dist/batches.js";
import { Settlement_Action as Action, Broker } from "../dist/contract/broker_pb.js";
import { Client, Code } from "../dist/index.js";
import { isBeyond } from "../dist/message.js";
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

// Regression test: each failed call aborted a handshake that took more than a second.
for (const [first, later] of [
  [2_500, Infinity],
  [Infinity, 0],
]) {
  test(`attempts race if the first takes ${first} ms, and later ones ${later} ms`, async (t) => {
    const { address } = (await connect(t, {})).nodes.current;
    let delay = first;
    const proxy = createTcpServer({ pauseOnConnect: true }, (socket) => {
      t.after(() => socket.destroy());
      if (delay < Infinity) {
        setTimeout(
          () => pipeline(socket, connectTcp(+address.split(":")[1], "127.0.0.1"), socket, () => {}),
          delay,
        );
      }
      delay = later;
    }).listen(0, "127.0.0.1");
    await once(proxy, "listening");
    const client = new Client([`127.0.0.1:${proxy.address().port}`]);
    t.after(() => client.close().finally(() => proxy.close()));

    const fetched = client.fetch("a", 1);
    client.nodes.leave(client.nodes.current);

    await assert.rejects(fetched, { code: Code.Unimplemented });
  });
}

test("closing a client ends a socket that is still connecting", async () => {
  // The server never accepts, so the kernel drops the handshakes beyond its backlog.
  const program = `import("${new URL("../dist/index.js", import.meta.url)}").then(async ({ Client }) => {
    const sockets = [1, 2, 3].map(() => require("net").connect(+process.argv[1], "127.0.0.1").on("error", () => {}));
    const client = new Client(["127.0.0.1:" + process.argv[1]], { timeoutMillis: 300 });
    await client.fetch("a", 1).catch(() => client.close());
    sockets.forEach((socket) => socket.destroy());
  })`;
  const server = createTcpServer().listen({ port: 0, host: "127.0.0.1", backlog: 1 });
  await once(server, "listening");

  const { status } = spawnSync(process.execPath, ["-e", program, `${server.address().port}`], {
    timeout: 20_000,
  });

  server.on("connection", (socket) => socket.destroy()).close();
  assert.equal(status, 0);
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
