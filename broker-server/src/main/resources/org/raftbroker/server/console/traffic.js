// The busiest subjects and clients across all nodes.

import {get} from "./api.js";
import {el, LiveTable, setText, show} from "./dom.js";
import {bytes} from "./format.js";
import {addressOf} from "./subjects.js";

const PERIOD_MILLIS = 2000;

const perSecond = (rate) => rate.toLocaleString("en-US", {maximumFractionDigits: rate < 10 ? 2 : 0});
const CLIENT = {name: "Client", cell: (row) => ({text: row.name, kind: "code"})};
const MESSAGES = {name: "Messages/s", number: true, cell: (row) => perSecond(row.messagesPerSecond)};
const BYTES = {name: "Bytes/s", number: true, cell: (row) => bytes(Math.round(row.bytesPerSecond))};

export class Traffic {
  constructor() {
    const subject = {name: "Subject", cell: (row) => ({text: row.name, href: addressOf(row.name), kind: "name"})};
    const lists = [
      ["subjects", "Busiest subjects", [subject, MESSAGES, BYTES], "Nothing was published."],
      ["clients", "Busiest clients", [CLIENT, MESSAGES, BYTES], "Nothing was published."],
      ["throttledClients", "Throttled clients", [CLIENT, MESSAGES], "No client was throttled."],
    ];
    this.lists = lists.map(([field, title, columns, empty]) => ({field, title, table: new LiveTable(title, columns, (row) => row.name, empty)}));
    this.summary = el("p", {class: "hint"});
    this.problem = el("p", {class: "problem", role: "alert", hidden: true});
    this.element = el("div", {},
      el("div", {class: "heading"}, el("h1", {}, "Traffic"), this.summary), this.problem,
      ...this.lists.map(({title, table}) => el("section", {class: "card", "aria-label": title}, el("h2", {}, title), table.element)));
    this.load();
  }

  async load() {
    let problem;
    try {
      const {traffic, excluded} = await get("traffic");
      for (const {field, table} of this.lists) table.update(traffic[field]);
      setText(this.summary, `${MESSAGES.cell(traffic.total)} messages and ${BYTES.cell(traffic.total)} per second were published over the last minute`);
      problem = excluded.length ? `These numbers exclude ${excluded.join(", ")}, which did not respond.` : "";
    } catch (error) {
      problem = error.message;
    }
    if (this.closed) return;
    setText(this.problem, problem);
    show(this.problem, problem !== "");
    this.timer = setTimeout(() => this.load(), PERIOD_MILLIS);
  }

  close() {
    this.closed = true;
    clearTimeout(this.timer);
  }
}
