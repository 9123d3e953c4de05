// The subject page: state, settings, group positions, and forms to publish, fetch and watch.

import {get, post} from "./api.js";
import {card, el, LiveTable, setFacts, setText, show} from "./dom.js";
import {bytes, count, duration, messageCount, moment, parseSeconds, plural, toBase64} from "./format.js";
import {addressOfGroup} from "./groups.js";
import {messageRow, Watch} from "./watch.js";

const PERIOD_MILLIS = 2000;
const SOON_MILLIS = 300;

export class Subject {
  constructor(name) {
    this.name = name;
    this.facts = el("dl", {class: "facts"});
    this.state = el("p", {class: "hint", role: "status"});
    this.positions = new LiveTable("Group positions", [
      {name: "Group", cell: (row) => ({text: row.group, href: addressOfGroup(row.group), kind: "name"})},
      {name: "Next id", number: true, cell: (row) => count(row.nextId)},
      {name: "Backlog", number: true, cell: (row) => count(row.backlog)},
      {name: "State", prose: true, cell: stateOf},
    ], (row) => row.group, "");
    this.groups = card("positions", "Groups", this.positions.element);
    show(this.groups, false);
    this.watch = new Watch(name, () => this.refreshSoon());
    this.parts = {publish: this.publishForm(), fetch: this.fetchForm(), subscribe: this.watch.element};
    this.element = el("div", {},
      el("div", {class: "heading"}, el("h1", {class: "subject"}, name), el("a", {href: "#/subjects"}, "All subjects")),
      el("section", {class: "card", "aria-label": "Subject details"}, this.state, this.facts),
      this.groups,
      el("div", {class: "columns"}, el("div", {}, this.parts.publish, this.parts.fetch), this.parts.subscribe));
    this.watch.start();
    this.load();
  }

  // --- Details

  async load() {
    clearTimeout(this.timer);
    try {
      const may = await get("may", {subjects: this.name});
      for (const [action, part] of Object.entries(this.parts)) show(part, may[action]);
      const subject = await get("subject", {subject: this.name});
      const policy = await get("retention", {subject: this.name});
      this.describe(subject, policy);
      this.showPositions((await get("positions", {subject: this.name})).positions, policy);
      show(this.state, false);
      show(this.facts, true);
    } catch (error) {
      setText(this.state, error.reason === "SUBJECT_NOT_FOUND" ? "This subject does not exist yet. The first publish creates it." : error.message);
      show(this.state, true);
      show(this.facts, error.reason !== "SUBJECT_NOT_FOUND");
    }
    clearTimeout(this.timer); // a concurrent load may have set the timer
    if (!this.closed) this.timer = setTimeout(() => this.load(), PERIOD_MILLIS);
  }

  /** Keeps the statistics in sync with the displayed messages. */
  refreshSoon() {
    this.soon ??= setTimeout(() => {
      this.soon = null;
      this.load();
    }, SOON_MILLIS);
  }

  showPositions(positions, policy) {
    const lowest = Math.min(...positions.map((position) => position.nextId));
    this.positions.update(positions.map((position) => ({...position, holds: policy?.removeSettled && Number(position.nextId) === lowest})));
    show(this.groups, positions.length > 0);
  }

  describe(subject, policy) {
    // A subject's own settings override its retention policy.
    const settings = Object.fromEntries(Object.entries(subject.settings).map(([name, own]) => [name, Number(own) ? own : policy?.limits?.[name] ?? own]));
    const limits = [
      settings.maxMessages !== "0" ? `the newest ${plural(settings.maxMessages, "message")}` : null,
      settings.maxBytes !== "0" ? `the newest ${bytes(settings.maxBytes)}` : null,
      settings.maxAgeSeconds ? `for ${duration(settings.maxAgeSeconds)}` : null,
      policy?.removeSettled ? "until settled" : null,
    ].filter((limit) => limit);
    setFacts(this.facts, [
      ["Messages", messageCount(subject)],
      ["First id", subject.messages === "0" ? "–" : count(subject.firstId)],
      ["Last id", count(subject.lastId)],
      ["Size on nodes", bytes(subject.storedBytes)],
      ["Archived", subject.archivedId === "0" ? "nothing" : `up to id ${count(subject.archivedId)}`],
      ["Keeps", limits.join(", ") || "everything"],
      ["Retention policy", policy?.subjects ?? "none"],
      ["Default expiration", settings.defaultExpirationSeconds ? `after ${duration(settings.defaultExpirationSeconds)}` : "none"],
      ["Largest body", settings.maxBodyBytes ? bytes(settings.maxBodyBytes) : "the nodes' limit"],
      ["Shard", String(subject.shard)],
      ["Created", moment(subject.createdAtMillis)],
    ]);
  }

  // --- Publish

  publishForm() {
    this.body = el("textarea", {id: "body", rows: "5", spellcheck: "false", oninput: () => this.changed()});
    this.kind = el("select", {id: "kind", onchange: () => this.changed()},
      el("option", {value: "text"}, "text"), el("option", {value: "json"}, "JSON"), el("option", {value: "base64"}, "base64"));
    this.headers = el("textarea", {id: "headers", rows: "2", spellcheck: "false", placeholder: "content-type: application/json", oninput: () => this.changed()});
    this.expires = el("input", {id: "expires", size: "12", autocomplete: "off", placeholder: "such as 5m", oninput: () => this.changed()});
    this.published = el("p", {class: "result", role: "status"});
    this.publishButton = el("button", {class: "primary"}, "Publish");
    return el("section", {class: "card", "aria-labelledby": "publish-title"},
      el("h2", {id: "publish-title"}, "Publish"),
      el("form", {
        class: "form", id: "publish",
        onsubmit: (event) => this.publish(event),
        onkeydown: (event) => {
          if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) this.publish(event);
        },
      },
      el("label", {for: "body"}, "Body"), this.body,
      el("div", {class: "row"}, el("label", {for: "kind"}, "Format"), this.kind),
      el("div", {class: "row"}, el("label", {for: "expires"}, "Expires after"), this.expires),
      el("label", {for: "headers"}, "Headers, one per line"), this.headers,
      el("div", {class: "row"}, this.publishButton, this.published)));
  }

  /**
   * Drops the idempotency key when the form changes. An unchanged form keeps its key, so that a resubmission is
   * deduplicated.
   */
  changed() {
    this.idempotencyKey = null;
  }

  async publish(event) {
    event.preventDefault();
    if (this.publishButton.disabled) return;
    let request;
    try {
      this.idempotencyKey ??= randomKey();
      request = {
        subject: this.name,
        body: this.encodedBody(),
        headers: this.parsedHeaders(),
        expirationSeconds: parseSeconds(this.expires.value.trim()),
        idempotencyKey: this.idempotencyKey,
      };
    } catch (error) {
      this.result("bad", error.message);
      return;
    }
    this.publishButton.disabled = true;
    this.result("", "…");
    try {
      const {id} = await post("publish", request);
      this.changed();
      this.result("good", `published as id ${count(id)}`);
      this.fetchId.value = id;
      this.load();
    } catch (error) {
      const open = error.unreachable || error.status >= 500;
      this.result("bad", error.message + (open ? ". The message may have been published. Publish again without changes to be certain; it is published only once." : ""));
    } finally {
      this.publishButton.disabled = false;
    }
  }

  encodedBody() {
    const text = this.body.value;
    if (this.kind.value === "base64") {
      const compact = text.replace(/\s/g, "");
      try {
        atob(compact);
      } catch {
        throw new Error("the body is not valid base64");
      }
      return compact;
    }
    if (this.kind.value === "json") {
      try {
        JSON.parse(text);
      } catch (error) {
        throw new Error(`the body is not valid JSON: ${error.message}`);
      }
    }
    return toBase64(new TextEncoder().encode(text));
  }

  parsedHeaders() {
    const headers = {};
    for (const line of this.headers.value.split("\n")) {
      if (!line.trim()) continue;
      const colon = line.indexOf(":");
      if (colon < 1) throw new Error(`"${line.trim()}" is not a header; write name: value`);
      headers[line.slice(0, colon).trim()] = line.slice(colon + 1).trim();
    }
    return headers;
  }

  result(kind, text) {
    this.published.className = `result ${kind}`;
    setText(this.published, text);
  }

  // --- Fetch

  fetchForm() {
    this.fetchId = el("input", {id: "fetch-id", type: "number", min: "1", step: "1", required: true});
    this.fetched = el("div", {id: "fetched", "aria-live": "polite"});
    return el("section", {class: "card", "aria-labelledby": "fetch-title"},
      el("h2", {id: "fetch-title"}, "Fetch"),
      el("form", {class: "row", id: "fetch", onsubmit: (event) => this.fetch(event)}, el("label", {for: "fetch-id"}, "Id"), this.fetchId, el("button", {class: "primary"}, "Fetch")),
      this.fetched);
  }

  async fetch(event) {
    event.preventDefault();
    try {
      const shown = await get("message", {subject: this.name, id: this.fetchId.value});
      this.fetched.replaceChildren(messageRow(shown, true));
    } catch (error) {
      this.fetched.replaceChildren(el("p", {class: "problem"}, error.message));
    }
  }

  // --- Keyboard shortcuts

  key(key) {
    if (key === "w") this.watch.startOrStop();
    else if (key === "p") this.watch.pauseOrGoOn();
    else return false;
    return true;
  }

  close() {
    this.closed = true;
    clearTimeout(this.timer);
    this.watch.close();
  }
}

function stateOf(position) {
  if (position.stopped) return {text: "stopped by a dead letter", kind: "pill bad"};
  if (position.backlog === "0") return "has settled everything";
  return position.holds ? "blocks further removal by remove-settled" : "has work";
}

/** Returns a random idempotency key. Avoids crypto.randomUUID, which is unavailable over plain HTTP. */
function randomKey() {
  return toBase64(crypto.getRandomValues(new Uint8Array(18)));
}
