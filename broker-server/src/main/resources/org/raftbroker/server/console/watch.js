// Shows the last messages of a subject, and new ones as they arrive.

import {events, get} from "./api.js";
import {el, setText, show} from "./dom.js";
import {bytes, clock, count, fromBase64, moment, plural, readable} from "./format.js";

const LAST = 50n;
const KEPT_ROWS = 200;
const PREVIEW_CHARS = 200;
const AGAIN_MILLIS = 1000;

/** Returns a one-line message row that expands to show the full message. */
export function messageRow({message, bodyBytes}, open = false) {
  const data = fromBase64(message.body);
  const whole = data.length === bodyBytes;
  const {kind, text} = readable(data, whole);
  const preview = (kind === "json" ? JSON.stringify(JSON.parse(text)) : text).slice(0, PREVIEW_CHARS);
  const headers = Object.entries(message.headers ?? {});
  const facts = [
    message.id === "0" ? "broadcast: not stored, no id" : `published ${moment(message.publishedAtMillis)}`,
    message.expiresAtMillis !== "0" ? `expires ${moment(message.expiresAtMillis)}` : null,
    kind === "hex" ? "not text, shown in hexadecimal" : null,
    whole ? null : `the first ${bytes(data.length)} of ${bytes(bodyBytes)}`,
  ].filter((fact) => fact);
  return el("details", {class: "message", open, "data-id": message.id},
    el("summary", {},
      el("span", {class: "id"}, message.id === "0" ? "–" : count(message.id)),
      el("time", {}, message.id === "0" ? clock(Date.now()) : clock(message.publishedAtMillis)),
      el("span", {class: "size"}, bytes(bodyBytes)),
      el("span", {class: "preview"}, preview || "(empty)")),
    el("p", {class: "hint"}, facts.join("; ")),
    headers.length ? el("dl", {class: "headers"}, headers.map(([name, value]) => el("div", {}, el("dt", {}, name), el("dd", {}, value)))) : null,
    el("pre", {tabindex: "0", class: kind}, text));
}

export class Watch {
  constructor(subject, onMessages) {
    this.onMessages = onMessages;
    this.subject = subject;
    this.nextId = null; // the ID to resume from, or null if not watching
    this.abort = null; // ends the current stream; null if paused or not watching
    this.seen = 0;
    this.waiting = [];
    this.from = el("select", {id: "watch-from", onchange: () => this.start()},
      el("option", {value: "last"}, `the last ${LAST}`),
      el("option", {value: "now"}, "now on"), el("option", {value: "first"}, "the beginning"), el("option", {value: "id"}, "an id"));
    this.fromId = el("input", {type: "number", min: "1", step: "1", value: "1", "aria-label": "First id", hidden: true, onchange: () => this.start()});
    this.startButton = el("button", {class: "primary", onclick: () => this.startOrStop(), type: "button"}, "Watch");
    this.pauseButton = el("button", {type: "button", onclick: () => this.pauseOrGoOn(), disabled: true}, "Pause");
    this.clearButton = el("button", {type: "button", onclick: () => this.clear()}, "Clear");
    this.status = el("p", {class: "hint", role: "status"}, "Not watching.");
    this.rows = el("div", {class: "messages", id: "watched"});
    this.element = el("section", {class: "card watch", "aria-labelledby": "watch-title"},
      el("h2", {id: "watch-title"}, "Messages"),
      el("div", {class: "row"}, el("label", {for: "watch-from"}, "From"), this.from, this.fromId, this.startButton, this.pauseButton, this.clearButton),
      this.status, this.rows);
  }

  startOrStop() {
    if (this.nextId === null) this.start();
    else this.stop("Not watching.");
  }

  async start() {
    const choice = this.from.value;
    show(this.fromId, choice === "id");
    this.stop("Loading …");
    const starting = (this.starting = Symbol());
    let from = 1n;
    try {
      if (choice === "id") {
        from = BigInt(this.fromId.value || "0");
        if (from < 1n) throw new Error("the id must be at least 1");
      } else if (choice === "now") from = await this.head() + 1n;
      else if (choice === "last") from = await this.head() + 1n - LAST;
    } catch (error) {
      this.say(`Cannot watch: ${error.message}.`);
      return;
    }
    if (this.starting !== starting) return; // the watch was closed or restarted in the meantime
    this.clear();
    this.nextId = from < 1n ? 1n : from;
    this.goOn();
  }

  /** Returns the subject's highest ID; 0 if the subject does not exist yet. */
  async head() {
    try {
      return BigInt((await get("subject", {subject: this.subject})).lastId);
    } catch (error) {
      if (error.reason === "SUBJECT_NOT_FOUND") return 0n;
      throw error;
    }
  }

  pauseOrGoOn() {
    if (this.nextId === null) return;
    if (this.abort) {
      this.abort.abort();
      this.abort = null;
      this.say(`Paused. It resumes from id ${count(this.nextId)}, so no message is missed.`);
      this.showButtons();
    } else this.goOn();
  }

  goOn() {
    this.abort = new AbortController();
    this.showButtons();
    this.read(this.abort.signal);
  }

  stop(why) {
    this.abort?.abort();
    this.abort = null;
    this.nextId = null;
    this.say(why);
    this.showButtons();
  }

  /** Reopens the stream whenever it ends or the node fails, resuming after the last message. */
  async read(signal) {
    while (!signal.aborted) {
      let patience = 0;
      try {
        this.say(`Watching from id ${count(this.nextId)}.`);
        for await (const event of events("watch", {subject: this.subject, fromId: this.nextId}, signal)) {
          if (event.name === "message") this.take(event.data);
          else if (event.data.reason === "NOT_PERMITTED") return this.stop(`Cannot watch: ${event.data.message}.`);
          else if (event.data.reason !== "TIME_OVER") {
            this.say(`Interrupted: ${event.data.message}.`);
            patience = AGAIN_MILLIS;
          }
        }
      } catch (error) {
        if (signal.aborted) return;
        if (error.status >= 400 && error.status < 500) {
          this.stop(`Cannot watch: ${error.message}.`);
          return;
        }
        this.say(`Interrupted: ${error.reason ? error.message : "the stream was disconnected"}. Retrying.`);
        patience = AGAIN_MILLIS;
      }
      if (patience) await new Promise((resolve) => setTimeout(resolve, patience));
    }
  }

  take(shown) {
    this.seen++;
    const id = BigInt(shown.message.id);
    if (id > 0n) this.nextId = id + 1n;
    this.waiting.push(shown);
    if (this.waiting.length > KEPT_ROWS) this.waiting.shift();
    // Draw once per animation frame, however many messages arrive.
    this.drawing ??= requestAnimationFrame(() => this.draw());
  }

  draw() {
    this.drawing = null;
    this.rows.prepend(...this.waiting.reverse().map((shown) => messageRow(shown)));
    this.waiting = [];
    while (this.rows.childElementCount > KEPT_ROWS) this.rows.lastElementChild.remove();
    this.onMessages();
    const dropped = this.seen - this.rows.childElementCount;
    if (this.abort) this.say(`Watching: ${plural(this.seen, "message")}${dropped > 0 ? `, the newest ${KEPT_ROWS} shown` : ""}.`);
  }

  clear() {
    this.rows.replaceChildren();
    this.waiting = [];
    this.seen = 0;
  }

  say(text) {
    setText(this.status, text);
  }

  showButtons() {
    const watching = this.nextId !== null;
    setText(this.startButton, watching ? "Stop" : "Watch");
    setText(this.pauseButton, watching && !this.abort ? "Resume" : "Pause");
    this.pauseButton.disabled = !watching;
    this.element.classList.toggle("live", this.abort !== null);
  }

  close() {
    this.starting = null;
    this.abort?.abort();
    if (this.drawing) cancelAnimationFrame(this.drawing);
  }
}
