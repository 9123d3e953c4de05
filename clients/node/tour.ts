import { EventEmitter, once } from "node:events";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { BrokerError, Client } from "raftbroker";

const USAGE = `Usage: tour [--servers HOST:PORT,...] SUBJECT <LINES

Publishes each line of the input on SUBJECT and prints the messages that a subscription to SUBJECT receives, from the earliest
message on. At the end, fetches the first, the middle and the last message that it has published.`;

/** Publishes the lines of the input, and returns the ids in the same order. */
async function publish(client: Client, subject: string): Promise<number[]> {
  const publisher = client.publisher();
  const ids: Promise<number>[] = [];
  const lines = createInterface({ input: process.stdin });
  try {
    for await (const line of lines) {
      const message = await publisher.publish(subject, line);
      const id = message.id.then((id) => {
        console.log(`published ${id} ${line}`);
        return id;
      });
      // A failure ends the loop; Promise.all then rejects with it.
      id.catch(() => lines.close());
      ids.push(id);
    }
    return await Promise.all(ids);
  } finally {
    await publisher.close();
  }
}

async function tour(client: Client, subject: string): Promise<void> {
  const stop = new AbortController();
  const received = new EventEmitter();
  let receivedId = 0;

  async function receive(): Promise<never> {
    for await (const message of client.subscribe(subject, "earliest", stop.signal)) {
      console.log(`received ${message.id} ${message.body}`);
      receivedId = message.id;
      received.emit("message");
    }
    throw new Error("a subscription ended without an error");
  }

  async function publishAndFetch(): Promise<void> {
    const ids = await publish(client, subject);
    const last = ids.at(-1);
    if (last === undefined) {
      return;
    }
    while (receivedId < last) {
      await once(received, "message");
    }
    for (const id of [ids[0], ids[Math.floor(ids.length / 2)], last] as number[]) {
      const message = await client.fetch(subject, id);
      console.log(`fetched ${message.id} ${message.body}`);
    }
  }

  try {
    await Promise.race([receive(), publishAndFetch()]);
  } finally {
    stop.abort();
  }
}

const { values, positionals } = parseArgs({
  options: {
    servers: { type: "string", default: "127.0.0.1:9091,127.0.0.1:9092,127.0.0.1:9093" },
    help: { type: "boolean", short: "h", default: false },
  },
  allowPositionals: true,
});
const [subject] = positionals;
if (values.help || subject === undefined || positionals.length > 1) {
  console.error(USAGE);
  process.exit(2);
}
const client = new Client(values.servers.split(","));
try {
  await tour(client, subject);
  process.exitCode = 0;
} catch (failure) {
  if (!(failure instanceof BrokerError)) {
    throw failure;
  }
  console.error(`error: ${failure.message}`);
  process.exitCode = 1;
} finally {
  client.close();
  // The program would not end while it still reads the input.
  process.stdin.destroy();
}
