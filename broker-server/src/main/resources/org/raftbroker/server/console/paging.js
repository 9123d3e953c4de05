// A paginated table that refreshes automatically.

import {get} from "./api.js";
import {el, setText, show} from "./dom.js";

const PAGE_SIZE = 50;
const REFRESH_MILLIS = 5000;
// Maximum number of pages to read in search of rows, because an empty page may be followed by non-empty pages.
const EMPTY_PAGES = 20;

export class PagedTable {
  /**
   * Shows the responses from /api/name in a LiveTable; rowsOf(answer) returns their rows. Sends no requests before
   * load().
   */
  constructor(name, parameters, rowsOf, table) {
    Object.assign(this, {name, parameters, rowsOf, table});
    this.tokens = [""]; // the page tokens up to the current page
    this.nextToken = "";
    this.asked = 0;
    this.problem = el("p", {class: "problem", role: "alert", hidden: true});
    this.where = el("span", {class: "hint", role: "status"});
    this.back = el("button", {type: "button", onclick: () => this.turn(-1)}, "← Back");
    this.next = el("button", {type: "button", onclick: () => this.turn(1)}, "Next →");
    this.paging = el("nav", {class: "paging", hidden: true, "aria-label": `Pages of ${name.replace("-", " ")}`}, this.back, this.where, this.next);
    this.element = el("div", {}, this.problem, table.element, this.paging);
  }

  /** Reloads the table from the first page with new query parameters. */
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
      const rows = this.rowsOf(answer);
      if (rows.length === 0 && !answer.nextPageToken && this.tokens.length > 1) {
        this.turn(-1); // this page is past the end of the list, so go back
        return;
      }
      this.nextToken = answer.nextPageToken;
      this.table.update(rows);
      const searches = rows.length === 0 && this.nextToken !== "";
      if (searches) show(this.table.empty, false);
      setText(this.where, searches ? "Nothing found so far; Next continues the search." : `page ${this.tokens.length}`);
      show(this.paging, this.tokens.length > 1 || this.nextToken !== "");
      show(this.problem, false);
    } catch (error) {
      if (asked !== this.asked) return;
      if (error.status === 400) this.table.update([]); // clear the previous query's rows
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
      if (this.rowsOf(answer).length || !token) break;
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
