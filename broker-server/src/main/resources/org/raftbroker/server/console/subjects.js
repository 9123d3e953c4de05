// All subjects by name, a page at a time.

import {el, LiveTable} from "./dom.js";
import {bytes, count, moment} from "./format.js";
import {PagedTable} from "./paging.js";

const TYPING_MILLIS = 200;

export function addressOf(subject) {
  return `#/subject/${encodeURIComponent(subject)}`;
}

export class Subjects {
  constructor(parameters) {
    this.search = el("input", {
      id: "search", type: "search", autocomplete: "off", spellcheck: "false", placeholder: "orders.", value: parameters.get("prefix") ?? "",
      oninput: () => this.typed(),
    });
    this.subjects = new PagedTable("subjects", {prefix: this.search.value}, "subjects", new LiveTable("Subjects", [
      {name: "Subject", cell: (row) => ({text: row.subject, href: addressOf(row.subject), kind: "name"})},
      {name: "Messages", number: true, cell: (row) => count(row.messages)},
      {name: "First id", number: true, cell: (row) => (row.messages === "0" ? "–" : count(row.firstId))},
      {name: "Last id", number: true, cell: (row) => count(row.lastId)},
      {name: "Size on nodes", number: true, cell: (row) => bytes(row.storedBytes)},
      {name: "Last archived", number: true, cell: (row) => (row.archivedId === "0" ? "–" : count(row.archivedId))},
      {name: "Shard", number: true, cell: (row) => String(row.shard)},
      {name: "Created", cell: (row) => moment(row.createdAtMillis)},
    ], (row) => row.subject, "No subject starts with this. The first publish creates a subject."));
    this.element = el("div", {},
      el("div", {class: "heading"},
        el("h1", {}, "Subjects"),
        el("form", {class: "search", role: "search", onsubmit: (event) => this.open(event)},
          el("label", {for: "search"}, "Starts with"), this.search)),
      el("section", {class: "card", "aria-label": "Subjects"}, this.subjects.element));
    this.subjects.load();
  }

  typed() {
    clearTimeout(this.typing);
    this.typing = setTimeout(() => {
      const prefix = this.search.value;
      history.replaceState(null, "", prefix ? `#/subjects?prefix=${encodeURIComponent(prefix)}` : "#/subjects");
      this.subjects.restart({prefix});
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
