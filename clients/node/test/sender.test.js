// Runs the scenarios that all libraries share.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { BrokerError, Code } from "../dist/index.js";
import { Outgoing, Sender, TICK } from "../dist/sender.js";

const nameOf = (code) => Code[code].replace(/(?<=[a-z])(?=[A-Z])/g, "_").toUpperCase();

function failureOf(text) {
  const [name, reason, delay] = text.split("/");
  const code = Object.values(Code).find((each) => each > 0 && nameOf(each) === name);
  return Object.assign(BrokerError.local("", code, ""), { reason, retryAfterMillis: +delay });
}

function resultOf(word) {
  const [sequence, outcome] = word.split("=");
  return outcome > 0 ? { sequence, id: BigInt(outcome) } : { sequence, error: outcome };
}

function describe({ messages, resumedSubjects, publisher, maxWaitMillis }) {
  return [
    ...messages.map(({ name }) => name),
    ...resumedSubjects.map((subject) => `resume=${subject}`),
    ...(publisher ? [`publisher=${publisher.id}.${publisher.epoch}`] : []),
    ...(maxWaitMillis < 2 ** 31 - 1 ? [`wait=${maxWaitMillis}`] : []),
  ].join(" ");
}

function transcript([header, ...events]) {
  const [, nodes, timeout] = header.split(" ");
  const [lines, messages] = [[header], new Map()];
  let [now, ids, isKnown] = [0, 0n, true];
  const log = (action) => lines.push(`> ${now} ${action}`);
  const link = {
    open: () => log("open"),
    close: () => log("close"),
    report: ({ code }) => log(`report ${nameOf(code)}`),
    follow: () => !!log("follow"),
    failOver: () => log("fail over"),
    decode: failureOf,
    localError: (code, text) => BrokerError.local("", code, text),
    nodeCount: () => +nodes,
    hasResponded: () => isKnown,
    newPublisherId: () => (ids += 64n), // without jitter
  };
  const sender = new Sender(link, +timeout);
  const advance = () => {
    sender.advance(now);
    for (let frame; (frame = sender.nextFrame(now));) {
      log(`send ${describe(frame)}`);
    }
  };
  const add =
    (isStreamed) =>
    (name, bytes = 512) => {
      const onFinished = (result) =>
        log(
          typeof result === "number"
            ? `${name} is ${result}`
            : `${name} fails with ${nameOf(result.code)}${result.mayHaveHappened ? " in doubt" : ""}`,
        );
      messages.set(name, new Outgoing({ subject: name[0], name }, +bytes, isStreamed, onFinished));
      sender.add(now, messages.get(name));
    };
  const actions = {
    unknown: () => (isKnown = false),
    publish: add(true),
    call: add(false),
    abort: (name) => sender.fail(messages.get(name), failureOf("ABORTED//0")),
    connect: () => sender.onConnected(),
    accept: () => [sender.onConnected(), sender.onAccepted()],
    respond: (...words) =>
      sender.onResponse(now, {
        results: words.filter((word) => word.includes("=")).map(resultOf),
        throttled: words.includes("throttled"),
        leader: words.includes("leader") ? "other" : "",
      }),
    break: (error) => sender.onBroken(now, failureOf(error)),
    wait(millis) {
      for (const end = now + +millis; now < end; advance()) {
        now += TICK;
      }
    },
  };
  for (const line of events.filter((each) => !each.startsWith(">"))) {
    const [event, ...words] = line.split(" ");
    lines.push(line);
    actions[event](...words);
    advance();
  }
  return lines;
}

const text = readFileSync(new URL("../../publisher-scenarios.txt", import.meta.url), "utf8");
for (const scenario of text.trim().split("\n\n").slice(1)) {
  const lines = scenario.split("\n");
  test(lines[0], () => assert.deepEqual(transcript(lines), lines));
}
