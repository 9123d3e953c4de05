// A table that shows one page of a list of the node, and keeps it current.

import {get} from "./api.js";
import {el, setText, show} from "./dom.js";

const PAGE_SIZE = 50;
const REFRESH_MILLIS = 5000;
// An empty page may be followed by others with rows. Read at most this many to find one.
const EMPTY_PAGES = 20;

export class PagedTable {
  /** Shows the answers of /api/name in a LiveTable; their rows are in the given field. Asks nothing before load(). */
  constructor(name, parameters, field, table) {
    Object.assign(this, {name, parameters, field, table});
    this.tokens = [""]; // the page tokens up to the current page
    this.nextToken = "";
    this.asked = 0;
    this.problem = el("p", {class: "problem", role: "alert", hidden: true});
    this.where = el("span", {class: "hint", role: "status"});
    this.back = el("button", {type: "button", onclick: () => this.turn(-1)}, "← Back");
    this.next = el("button", {type: "button", onclick: () => this.turn(1)}, "Next →");
    this.element = el("div", {}, this.problem, table.element,
      el("nav", {class: "paging", "aria-label": `Pages of ${name.replace("-", " ")}`}, this.back, this.where, this.next));
  }

  /** Shows the first page of another list. */
  restart(parameters) {
    this.parameters = parameters;
    this.tokens = [""];
    this.load();
  }

  turn(direction) {
    if (direction > 0 && this.nextToken) this.tokens.push(this.nextToken);
    else if (direction < 0 && this.tokens.length > 1) this.tokens.pop();
    else return;
    this.load();
  }

  async load() {
    const asked = ++this.asked;
    try {
      const answer = await this.page(this.tokens.at(-1));
      if (asked !== this.asked) return; // a newer request has replaced this one
      const rows = answer[this.field];
      if (rows.length === 0 && this.tokens.length > 1) {
        this.turn(-1); // the list has ended on the previous page, and is not empty
        return;
      }
      this.nextToken = answer.nextPageToken;
      this.table.update(rows);
      const first = (this.tokens.length - 1) * PAGE_SIZE + 1;
      setText(this.where, rows.length ? `page ${this.tokens.length}: ${first} to ${first + rows.length - 1}` : "");
      show(this.problem, false);
    } catch (error) {
      if (asked !== this.asked) return;
      setText(this.problem, error.message);
      show(this.problem, true);
    }
    this.back.disabled = this.tokens.length === 1;
    this.next.disabled = this.nextToken === "";
    clearTimeout(this.refreshing);
    if (!this.closed) this.refreshing = setTimeout(() => this.load(), REFRESH_MILLIS);
  }

  async page(token) {
    let answer;
    for (let i = 0; i < EMPTY_PAGES; i++) {
      answer = await get(this.name, {...this.parameters, pageSize: PAGE_SIZE, pageToken: token});
      token = answer.nextPageToken;
      if (answer[this.field].length || !token) break;
    }
    return answer;
  }

  key(key) {
    if (key === "n") this.turn(1);
    else if (key === "b") this.turn(-1);
    else return false;
    return true;
  }

  close() {
    clearTimeout(this.refreshing);
    this.closed = true;
    this.asked++;
  }
}
