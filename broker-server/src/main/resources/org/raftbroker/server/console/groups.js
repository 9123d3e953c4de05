// All groups by name, a page at a time.

import {el, LiveTable} from "./dom.js";
import {count, span} from "./format.js";
import {PagedTable} from "./paging.js";

export function backlogOf(group) {
  return group.countedAtMillis === "0" ? "not counted yet" : count(group.backlog);
}

export function oldestAgeOf(group) {
  return group.oldestAgeMillis === "0" ? "–" : span(group.oldestAgeMillis);
}

export class Groups {
  constructor() {
    this.groups = new PagedTable("groups", {}, "groups", new LiveTable("Groups", [
      {name: "Group", cell: (row) => ({text: row.name, href: `#/group/${encodeURIComponent(row.name)}`, kind: "name"})},
      {name: "State", cell: (row) => (row.settings.paused ? {text: "paused", kind: "pill warn"} : {text: "active", kind: "pill good"})},
      {name: "Backlog", number: true, cell: backlogOf},
      {name: "Oldest due for", number: true, cell: oldestAgeOf},
      {name: "In flight", number: true, cell: (row) => count(row.inFlight)},
      {name: "Dead letters", number: true, cell: (row) => ({text: count(row.deadLetters), kind: row.deadLetters === "0" ? null : "pill bad"})},
      {name: "Workers", number: true, cell: (row) => count(row.workers)},
      {name: "Subjects", cell: (row) => ({text: row.settings.subjects.join(", "), kind: "code"})},
    ], (row) => row.name, "No groups. Create one with brokerctl groups create."));
    this.element = el("div", {},
      el("div", {class: "heading"}, el("h1", {}, "Groups")),
      el("section", {class: "card groups", "aria-label": "Groups"}, this.groups.element));
    this.groups.load();
  }

  key(key) {
    return this.groups.key(key);
  }

  close() {
    this.groups.close();
  }
}
