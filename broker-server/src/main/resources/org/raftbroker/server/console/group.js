// One group: its state and settings, and its dead letters.

import {get, post} from "./api.js";
import {el, LiveTable, setFacts, setText, show} from "./dom.js";
import {count, duration, moment, plural} from "./format.js";
import {backlogOf, oldestAgeOf} from "./groups.js";
import {PagedTable} from "./paging.js";
import {addressOf} from "./subjects.js";
import {messageRow} from "./watch.js";

// Each description makes the leaders count the backlog.
const PERIOD_MILLIS = 5000;

export class Group {
  constructor(name) {
    this.name = name;
    this.asked = 0;
    this.facts = el("dl", {class: "facts"});
    this.settings = el("dl", {class: "facts"});
    this.problem = el("p", {class: "problem", role: "alert", hidden: true});
    this.result = el("p", {class: "result", role: "status"});
    this.pause = el("button", {type: "button", id: "pause", hidden: true, onclick: () => this.pauseOrResume()});
    this.letter = el("div", {id: "letter", "aria-live": "polite"});
    this.letters = new PagedTable("dead-letters", {group: name}, "deadLetters", new LiveTable("Dead letters", [
      {name: "Subject", cell: (row) => ({text: row.subject, href: addressOf(row.subject), kind: "name"})},
      {name: "Id", number: true, cell: (row) => count(row.id)},
      {name: "Attempts", number: true, cell: (row) => count(row.attempts)},
      {name: "Dead-lettered", cell: (row) => moment(row.deadLetteredAtMillis)},
      {name: "Worker", cell: (row) => row.worker || "–"},
      {name: "Reason", cell: (row) => row.reason || "–"},
      {name: "Actions", cell: (row) => this.actions({group: name, subject: row.subject, id: row.id})},
    ], (row) => `${row.subject} ${row.id}`, "No dead letters."));
    this.content = el("div", {hidden: true},
      el("section", {class: "card", "aria-label": "State of the group"}, this.facts),
      el("section", {class: "card", "aria-labelledby": "settings-title"}, el("h2", {id: "settings-title"}, "Settings"), this.settings),
      el("section", {class: "card letters", "aria-labelledby": "letters-title"},
        el("h2", {id: "letters-title"}, "Dead letters"), this.letters.element, this.letter));
    this.element = el("div", {},
      el("div", {class: "heading"}, el("h1", {class: "subject"}, name), this.result, this.pause, el("a", {href: "#/groups"}, "All groups")),
      this.problem, this.content);
    this.load();
  }

  async load() {
    const asked = ++this.asked;
    try {
      const group = await get("group", {name: this.name});
      if (this.mayAdminister === undefined) {
        this.mayAdminister = await mayAdminister(group.settings.subjects);
        this.letters.load();
      }
      if (asked !== this.asked) return; // a newer request has replaced this one
      this.describe(group);
      show(this.problem, false);
      show(this.content, true);
    } catch (error) {
      if (asked !== this.asked) return;
      setText(this.problem, error.message);
      show(this.problem, true);
    }
    clearTimeout(this.timer);
    if (!this.closed) this.timer = setTimeout(() => this.load(), PERIOD_MILLIS);
  }

  describe(group) {
    const settings = group.settings;
    const exactly = (millis) => duration(millis / 1000);
    this.paused = settings.paused;
    setText(this.pause, this.paused ? "Resume" : "Pause");
    show(this.pause, this.mayAdminister);
    setFacts(this.facts, [
      ["State", this.paused ? "paused" : "active"],
      ["Backlog", backlogOf(group)],
      ["Oldest due for", oldestAgeOf(group)],
      ["Oldest on subject", group.oldestSubject || "–"],
      ["In flight", count(group.inFlight)],
      ["Dead letters", count(group.deadLetters)],
      ["Stopped subjects", count(group.stoppedSubjects)],
      ["Workers", count(group.workers)],
    ]);
    setFacts(this.settings, [
      ["Subjects", settings.subjects.join(", ")],
      ["Order", settings.unordered ? "none" : "within each subject"],
      ["Batch size", plural(settings.maxBatchSize, "message")],
      ["Lease", exactly(settings.leaseMillis)],
      ["Attempts", count(settings.maxAttempts)],
      ["Retries after", `${exactly(settings.retryMinMillis)} to ${exactly(settings.retryMaxMillis)}`],
      ["After a dead letter", settings.stopOnDeadLetter ? "its subject stops" : "its subject continues"],
      ["Turns", settings.fairnessDepth ? `by the first ${plural(settings.fairnessDepth, "token")}` : "by subject"],
      ["Created", moment(group.createdAtMillis)],
    ]);
  }

  pauseOrResume() {
    const [name, done] = this.paused ? ["resume", "resumed"] : ["pause", "paused"];
    this.change(name, {name: this.name}, () => done);
  }

  actions(letter) {
    const named = `message ${count(letter.id)} of ${letter.subject}`;
    const read = {text: "Read", title: `Read ${named}`, action: () => this.read(letter, named)};
    const resend = () => this.change("resend", letter, ({id}) => `resent ${named} as id ${count(id)}`);
    const drop = () => confirm(`Drop ${named}? This cannot be undone.`) && this.change("drop", letter, () => `dropped ${named}`);
    if (!this.mayAdminister) return read;
    return [read, {text: "Resend", title: `Resend ${named}`, action: resend}, {text: "Drop", title: `Drop ${named}`, action: drop}];
  }

  async read(letter, named) {
    try {
      this.letter.replaceChildren(el("h3", {}, `Dead letter: ${named}`), messageRow(await get("dead-letter", letter), true));
    } catch (error) {
      this.letter.replaceChildren(el("p", {class: "problem"}, error.message));
    }
    this.letter.scrollIntoView({block: "nearest"});
  }

  async change(name, request, report) {
    if (this.changing) return; // a double click
    this.changing = true;
    try {
      setText(this.result, report(await post(name, request)));
      this.result.className = "result good";
      this.letter.replaceChildren();
    } catch (error) {
      setText(this.result, error.message + (error.unreachable || error.status >= 500 ? ". The change may have taken effect." : ""));
      this.result.className = "result bad";
      this.result.scrollIntoView({block: "center"});
    }
    this.changing = false;
    this.load();
    this.letters.load();
  }

  key(key) {
    return this.letters.key(key);
  }

  close() {
    this.closed = true;
    clearTimeout(this.timer);
    this.letters.close();
  }
}

async function mayAdminister(patterns) {
  for (const subjects of patterns) {
    if (!(await get("may", {subjects})).administer) return false;
  }
  return true;
}
