// The tree of subjects, one level and one page at a time.

import {el, LiveTable, show} from "./dom.js";
import {bytes, count, messageCount, moment} from "./format.js";
import {PagedTable} from "./paging.js";

const TYPING_MILLIS = 200;

export function addressOf(subject) {
  return `#/subject/${encodeURIComponent(subject)}`;
}

function addressOfBranch(prefix) {
  return prefix ? `#/subjects?prefix=${encodeURIComponent(prefix)}` : "#/subjects";
}

/** Returns the table rows for a response: branches first, then subjects. */
function rowsOf(answer) {
  return [...answer.branches.map((branch) => ({branch})), ...answer.subjects];
}

function nameOf({branch, subject}) {
  if (!branch) return {text: subject, href: addressOf(subject), kind: "name"};
  return {text: `${branch}>`, href: addressOfBranch(branch), kind: "name branch", title: `Open the subjects that start with ${branch}`};
}

/** Returns a column that is empty for branches. */
function column(name, cell, number = true) {
  return {name, number, cell: (row) => (row.branch ? [] : cell(row))};
}

export class Subjects {
  constructor(parameters) {
    this.search = el("input", {
      id: "search", type: "search", autocomplete: "off", spellcheck: "false", placeholder: "orders.", value: parameters.get("prefix") ?? "",
      oninput: () => this.typed(),
    });
    this.path = el("nav", {class: "path", "aria-label": "Subject hierarchy"});
    this.subjects = new PagedTable("subjects", {}, rowsOf, new LiveTable("Subjects", [
      {name: "Subject", cell: nameOf},
      column("Messages", messageCount),
      column("First id", (row) => (row.messages === "0" ? "–" : count(row.firstId))),
      column("Last id", (row) => count(row.lastId)),
      column("Size on nodes", (row) => bytes(row.storedBytes)),
      column("Last archived", (row) => (row.archivedId === "0" ? "–" : count(row.archivedId))),
      column("Shard", (row) => String(row.shard)),
      column("Created", (row) => moment(row.createdAtMillis), false),
    ], (row) => row.branch ?? row.subject, "No subjects match this prefix. The first publish creates a subject."));
    this.element = el("div", {},
      el("div", {class: "heading"},
        el("h1", {}, "Subjects"),
        el("form", {class: "search", role: "search", onsubmit: (event) => this.open(event)},
          el("label", {for: "search"}, "Starts with"), this.search)),
      el("section", {class: "card", "aria-label": "Subjects"}, this.path, this.subjects.element));
    this.list(this.search.value);
  }

  /** Lists the tree level under a prefix, with breadcrumb links to its parents. */
  list(prefix) {
    const tokens = prefix.split(".").slice(0, -1);
    this.path.replaceChildren(el("a", {href: addressOfBranch("")}, "All subjects"),
      ...tokens.map((token, i) => el("a", {href: addressOfBranch(`${tokens.slice(0, i + 1).join(".")}.`)}, token)));
    show(this.path, tokens.length > 0);
    this.subjects.restart({prefix, oneLevel: true});
  }

  typed() {
    clearTimeout(this.typing);
    this.typing = setTimeout(() => {
      const prefix = this.search.value;
      history.replaceState(null, "", addressOfBranch(prefix));
      this.list(prefix);
    }, TYPING_MILLIS);
  }

  /** Opens the subject with the name in the search field, even if it does not exist yet. */
  open(event) {
    event.preventDefault();
    if (this.search.value) location.hash = addressOf(this.search.value);
  }

  key(key) {
    if (key !== "/") return this.subjects.key(key);
    this.search.focus();
    return true;
  }

  close() {
    clearTimeout(this.typing);
    this.subjects.close();
  }
}
