// The group page: state, charts, workers and the messages they hold, retries, dead letters and settings.

import {get, post} from "./api.js";
import {change} from "./change.js";
import {Chart} from "./chart.js";
import {card, el, LiveTable, setFacts, setText, show} from "./dom.js";
import {brief, count, duration, moment, plural, span} from "./format.js";
import {backlogOf, lacksWorker, oldestAgeOf} from "./groups.js";
import {KEPT_MILLIS} from "./history.js";
import {DeadLetters} from "./letters.js";
import {PagedTable} from "./paging.js";
import {addressOf} from "./subjects.js";

const PERIOD_MILLIS = 2000;
const SHOWN_HELD = 20;

const MESSAGE_COLUMNS = [
  {name: "Subject", cell: (row) => ({text: row.subject, href: addressOf(row.subject), kind: "name"})},
  {name: "Id", number: true, cell: (row) => count(row.id)},
  {name: "Attempt", number: true, cell: (row) => count(row.attempt)},
];

export class Group {
  constructor(name) {
    this.name = name;
    this.asked = 0;
    this.points = [];
    this.facts = el("dl", {class: "facts"});
    this.settings = el("dl", {class: "facts"});
    this.problem = el("p", {class: "problem", role: "alert", hidden: true});
    this.warning = el("p", {class: "problem", id: "no-worker", role: "status", hidden: true},
      "Messages are waiting, but no worker is connected. Start one, or read the workers' logs.");
    this.result = el("p", {class: "result", role: "status"});
    this.pause = el("button", {type: "button", id: "pause", hidden: true, onclick: () => this.pauseOrResume()});
    this.charts = [
      new Chart("Backlog", [{name: "not settled", of: (point) => point.backlog}, {name: "in flight", of: (point) => point.inFlight}], {format: brief, least: 10}),
      new Chart("Messages per second", [{name: "settled", of: (point) => point.rate}], {format: brief, least: 10}),
    ];
    this.workers = new LiveTable("Workers", [
      {name: "Worker", cell: (row) => ({text: row.name || "–", kind: "name"})},
      {name: "State", cell: (row) => (row.connected ? {text: "connected", kind: "pill good"} : {text: "not connected", kind: "pill warn"})},
      {name: "Concurrency", number: true, cell: (row) => count(row.concurrency)},
      {name: "Stuck handlers", number: true, cell: (row) => (row.stuckHandlers ? {text: count(row.stuckHandlers), kind: "pill warn"} : "0")},
      {name: "In flight", number: true, cell: (row) => count(row.inFlight)},
    ], (row) => row.index, "No workers.");
    this.held = new LiveTable("Held messages", [
      ...MESSAGE_COLUMNS,
      {name: "Held for", number: true, cell: (row) => span(row.heldMillis)},
      {name: "Worker", cell: (row) => ({text: row.worker || "–", kind: "name"})},
    ], (row) => `${row.subject} ${row.id}`, "Workers hold no messages.");
    this.retries = new PagedTable("retries", {group: name}, (answer) => answer.retries, new LiveTable("Retrying messages", [
      ...MESSAGE_COLUMNS,
      {name: "Due", cell: (row) => (row.dueAtMillis === "0" ? "–" : moment(row.dueAtMillis))},
      {name: "Last failure", prose: true, cell: (row) => row.lastFailure || "–"},
    ], (row) => `${row.subject} ${row.id}`, "No messages are waiting for a retry."));
    this.letters = new DeadLetters(name, () => this.load());
    this.content = el("div", {hidden: true},
      this.warning,
      el("section", {class: "card", "aria-label": "Group state"}, this.facts),
      el("div", {class: "charts two"}, this.charts.map((chart) => chart.element)),
      card("workers", "Workers", this.workers.element),
      card("held", "Messages held longest", this.held.element),
      card("retries", "Retrying messages", this.retries.element),
      this.letters.element,
      card("settings", "Settings", this.settings));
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
        this.retries.load();
        this.letters.start(this.mayAdminister);
      }
      if (asked !== this.asked) return; // a newer request has replaced this one
      this.describe(group);
      show(this.content, true);
      this.chart(group);
      this.showWorkers((await get("workers", {group: this.name})).workers);
      show(this.problem, false);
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
    show(this.warning, lacksWorker(group));
    const about = group.estimated ? "about " : "";
    setFacts(this.facts, [
      ["State", this.paused ? "paused" : "active"],
      ["Backlog", backlogOf(group)],
      ["Oldest due for", oldestAgeOf(group)],
      ["Oldest on subject", group.oldestSubject || "–"],
      ["Ready", about + count(group.ready)],
      ["Delayed", about + count(group.delayed)],
      ["Retrying", about + count(group.retrying)],
      ["Blocked", about + count(group.blocked)],
      ["In flight", count(group.inFlight)],
      ["Limited by", group.limitedBy || "–"],
      ["Settled", count(group.settled)],
      ["Removed before settled", count(group.removed)],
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
      ["Fairness", settings.fairnessDepth ? `by the first ${plural(settings.fairnessDepth, "token")}` : "oldest first"],
      ["Created", moment(group.createdAtMillis)],
    ]);
  }

  chart(group) {
    const last = this.points.at(-1);
    const point = {at: Date.now(), backlog: Number(group.backlog), inFlight: Number(group.inFlight), settled: Number(group.settled)};
    // Skip the rate if the settled count decreased, which happens when the group is recreated.
    if (last && point.at > last.at && point.settled >= last.settled) point.rate = 1000 * (point.settled - last.settled) / (point.at - last.at);
    this.points = [...this.points.filter((old) => point.at - old.at <= KEPT_MILLIS), point];
    for (const chart of this.charts) chart.update(this.points);
  }

  showWorkers(workers) {
    this.workers.update(workers.map((worker, index) => ({...worker, index}))); // key by index: names may repeat
    const held = workers.flatMap((worker) => worker.held.map((message) => ({...message, worker: worker.name})));
    this.held.update(held.sort((a, b) => b.heldMillis - a.heldMillis).slice(0, SHOWN_HELD));
  }

  async pauseOrResume() {
    const [name, done] = this.paused ? ["resume", "resumed"] : ["pause", "paused"];
    await change(this.result, async () => {
      await post(name, {name: this.name});
      return done;
    });
    this.load();
  }

  key(key) {
    return this.letters.key(key);
  }

  close() {
    this.closed = true;
    clearTimeout(this.timer);
    this.retries.close();
    this.letters.close();
  }
}

async function mayAdminister(patterns) {
  for (const subjects of patterns) {
    if (!(await get("may", {subjects})).administer) return false;
  }
  return true;
}
