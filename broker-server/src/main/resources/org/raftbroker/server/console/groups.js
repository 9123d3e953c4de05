// A paginated list of all groups, sorted by name.

import {el, LiveTable} from "./dom.js";
import {count, span} from "./format.js";
import {PagedTable} from "./paging.js";

export function backlogOf(group) {
  return group.searching ? `at least ${count(group.backlog)}` : count(group.backlog);
}

export function addressOfGroup(name) {
  return `#/group/${encodeURIComponent(name)}`;
}

/**
 * Returns whether messages are due but no worker is processing them. A program that uses Receive may hold messages
 * without being connected.
 */
export function lacksWorker(group) {
  return group.oldestAgeMillis !== "0" && group.workers === 0 && group.inFlight === "0" && !group.settings.paused;
}

function stateOf(group) {
  if (group.settings.paused) return {text: "paused", kind: "pill warn"};
  return lacksWorker(group) ? {text: "no worker", kind: "pill bad"} : {text: "active", kind: "pill good"};
}

export function oldestAgeOf(group) {
  return group.oldestAgeMillis === "0" ? "–" : span(group.oldestAgeMillis);
}

export class Groups {
  constructor() {
    this.groups = new PagedTable("groups", {}, (answer) => answer.groups, new LiveTable("Groups", [
      {name: "Group", cell: (row) => ({text: row.name, href: addressOfGroup(row.name), kind: "name"})},
      {name: "State", cell: stateOf},
      {name: "Backlog", number: true, cell: backlogOf},
      {name: "Oldest due for", number: true, cell: oldestAgeOf},
      {name: "In flight", number: true, cell: (row) => count(row.inFlight)},
      {name: "Dead letters", number: true, cell: (row) => ({text: count(row.deadLetters), kind: row.deadLetters === "0" ? null : "pill bad"})},
      {name: "Removed", number: true, cell: (row) => ({text: count(row.removed), kind: row.removed === "0" ? null : "pill warn"})},
      {name: "Workers", number: true, cell: (row) => count(row.workers)},
      {name: "Subjects", prose: true, cell: (row) => ({text: row.settings.subjects.join(", "), kind: "code"})},
    ], (row) => row.name, "No groups. Create one with brokerctl groups create."));
    this.element = el("div", {},
      el("div", {class: "heading"}, el("h1", {}, "Groups")),
      el("section", {class: "card", "aria-label": "Groups"}, this.groups.element));
    this.groups.load();
  }

  key(key) {
    return this.groups.key(key);
  }

  close() {
    this.groups.close();
  }
}
