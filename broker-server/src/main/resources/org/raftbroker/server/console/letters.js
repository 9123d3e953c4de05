// The dead letters of a group: a filter, the list, and buttons to read, resend and drop them.

import {get, post} from "./api.js";
import {change} from "./change.js";
import {card, el, LiveTable, setText, show} from "./dom.js";
import {count, moment, plural} from "./format.js";
import {PagedTable} from "./paging.js";
import {addressOf} from "./subjects.js";
import {messageRow} from "./watch.js";

const TYPING_MILLIS = 300;
// Maximum number of dead letters per bulk operation. Each needs a separate request, so more would take too long.
const MAX_TOGETHER = 10000;

export class DeadLetters {
  /** Creates the view, which sends no requests until start(). Calls changed() after each modification. */
  constructor(group, changed) {
    Object.assign(this, {group, changed});
    const input = (id, placeholder) => el("input", {id, placeholder, autocomplete: "off", spellcheck: "false", oninput: () => this.typed()});
    this.subjects = input("letter-subjects", "such as orders.>");
    this.reason = input("letter-reason", "such as timeout");
    this.result = el("p", {class: "result", role: "status"});
    this.resendButton = el("button", {type: "button", id: "resend-all", hidden: true, onclick: () => this.change(() => this.resendAll())}, "Resend all that match");
    this.letter = el("div", {id: "letter", "aria-live": "polite"});
    this.list = new PagedTable("dead-letters", this.filter(), (answer) => answer.deadLetters, new LiveTable("Dead letters", [
      {name: "Subject", cell: (row) => ({text: row.subject, href: addressOf(row.subject), kind: "name"})},
      {name: "Id", number: true, cell: (row) => count(row.id)},
      {name: "Attempts", number: true, cell: (row) => count(row.attempts)},
      {name: "Dead-lettered", cell: (row) => moment(row.deadLetteredAtMillis)},
      {name: "Worker", cell: (row) => ({text: row.worker || "–", kind: "name"})},
      {name: "Reason", prose: true, cell: (row) => row.reason || "–"},
      {name: "Actions", cell: (row) => this.actions({group, subject: row.subject, id: row.id})},
    ], (row) => `${row.subject} ${row.id}`, "No dead letters."));
    this.element = card("letters", "Dead letters",
      el("div", {class: "row filter", role: "search"},
        el("label", {}, "Subjects ", this.subjects), el("label", {}, "Reason contains ", this.reason), this.resendButton, this.result),
      this.list.element, this.letter);
  }

  start(mayAdminister) {
    this.mayAdminister = mayAdminister;
    show(this.resendButton, mayAdminister);
    this.list.load();
  }

  filter() {
    return {group: this.group, subjects: this.subjects.value.trim(), reasonContains: this.reason.value};
  }

  typed() {
    clearTimeout(this.typing);
    this.typing = setTimeout(() => this.list.restart(this.filter()), TYPING_MILLIS);
  }

  actions(letter) {
    const named = `message ${count(letter.id)} of ${letter.subject}`;
    const read = {text: "Read", title: `Read ${named}`, action: () => this.read(letter, named)};
    const resend = () => this.change(async () => `resent ${named} as id ${count((await post("resend", letter)).id)}`);
    const drop = () => confirm(`Drop ${named}? This cannot be undone.`) && this.change(() => post("drop", letter).then(() => `dropped ${named}`));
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

  /** Resends sequentially to preserve per-subject order. Stops when the user leaves the page. */
  async resendAll() {
    const letters = await this.matching();
    if (letters.length === 0 || !confirm(`Resend ${plural(letters.length, "dead letter")}?`)) return "resent nothing";
    let resent = 0;
    for (const {subject, id} of letters) {
      if (this.closed) break;
      try {
        await post("resend", {group: this.group, subject, id});
        setText(this.result, `resent ${count(++resent)} of ${count(letters.length)} …`);
      } catch (error) {
        if (error.reason === "DEAD_LETTER_NOT_FOUND") continue; // another client has resent or dropped it
        error.message = `resent ${count(resent)} of ${count(letters.length)}, then: ${error.message}`;
        throw error;
      }
    }
    return `resent ${plural(resent, "dead letter")}`;
  }

  /** Returns all matching dead letters. They are listed up front, because resent messages that fail again would keep extending the list. */
  async matching() {
    const filter = this.filter();
    const letters = [];
    let pageToken = "";
    do {
      const page = await get("dead-letters", {...filter, pageSize: 1000, pageToken});
      letters.push(...page.deadLetters);
      if (letters.length > MAX_TOGETHER) throw new Error(`more than ${count(MAX_TOGETHER)} match; narrow the filter, or use brokerctl dead-letters resend`);
      pageToken = page.nextPageToken;
    } while (pageToken);
    return letters;
  }

  async change(action) {
    await change(this.result, action);
    this.letter.replaceChildren();
    this.list.load();
    this.changed();
  }

  key(key) {
    return this.list.key(key);
  }

  close() {
    this.closed = true;
    clearTimeout(this.typing);
    this.list.close();
  }
}
