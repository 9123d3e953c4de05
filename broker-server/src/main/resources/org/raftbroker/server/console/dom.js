// DOM helpers. They never parse strings as HTML, so messages cannot inject HTML.

/** Creates an element: el("p", {class: "hint", onclick: f}, "text", child). Ignores null children. */
export function el(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...children.flat().filter((child) => child !== null && child !== undefined));
  return element;
}

/** Sets an element's text only if it has changed, to preserve the user's selection. */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** Fills a definition list with [name, value] pairs, only if they have changed. */
export function setFacts(list, facts) {
  const signature = JSON.stringify(facts);
  if (list.signature === signature) return;
  list.signature = signature;
  list.replaceChildren(...facts.map(([name, value]) => el("div", {}, el("dt", {}, name), el("dd", {}, value))));
}

/** Creates a card with a title. */
export function card(name, title, ...children) {
  return el("section", {class: `card ${name}`, "aria-labelledby": `${name}-title`}, el("h2", {id: `${name}-title`}, title), ...children);
}

export function show(element, shown) {
  element.hidden = !shown;
}

/**
 * A table that reuses its row elements when their values change, so that focus, selection and hover survive each
 * update. A column: {name, cell, number, prose}; only prose wraps freely. cell(row) returns a string, or {text, kind,
 * href, title, action}, or a list of these. An action renders a button.
 */
export class LiveTable {
  constructor(caption, columns, key, empty) {
    this.columns = columns;
    this.key = key;
    this.rows = new Map();
    this.body = el("tbody", {role: "rowgroup"});
    const head = columns.map((column) =>
      el("th", {scope: "col", role: "columnheader", class: column.number ? "number" : null}, column.name));
    // These are the elements' implicit ARIA roles. Set them explicitly, because a narrow screen shows the elements as
    // blocks, which removes the roles.
    this.table = el("table", {role: "table"},
      el("caption", {class: "unseen"}, caption),
      el("thead", {role: "rowgroup"}, el("tr", {role: "row"}, head)),
      this.body);
    this.empty = el("p", {class: "empty", hidden: true}, empty);
    this.element = el("div", {class: "table"}, this.table, this.empty);
  }

  update(rows) {
    const left = new Set(this.rows.keys());
    let place = this.body.firstElementChild;
    for (const row of rows) {
      const key = String(this.key(row));
      left.delete(key);
      let shown = this.rows.get(key);
      if (!shown) {
        shown = el("tr", {role: "row", "data-key": key},
          this.columns.map((column) => el("td", {role: "cell", "data-label": column.name, class: column.number ? "number" : column.prose ? "prose" : null})));
        this.rows.set(key, shown);
      }
      this.columns.forEach((column, i) => fill(shown.children[i], column.cell(row)));
      if (shown === place) place = place.nextElementSibling;
      else this.body.insertBefore(shown, place);
    }
    for (const key of left) {
      this.rows.get(key).remove();
      this.rows.delete(key);
    }
    show(this.table, rows.length > 0);
    show(this.empty, rows.length === 0);
  }
}

function fill(cell, content) {
  const signature = JSON.stringify(content);
  if (cell.signature === signature) return;
  cell.signature = signature;
  const parts = Array.isArray(content) ? content : [content];
  cell.replaceChildren(...parts.map(part));
}

function part(content) {
  if (typeof content === "string") return el("span", {}, content);
  // Long names are truncated; the tooltip shows the full name.
  const attributes = {class: content.kind, title: content.title ?? (content.kind === "name" ? content.text : null)};
  if (content.action) return el("button", {...attributes, type: "button", onclick: content.action}, content.text);
  return content.href ? el("a", {...attributes, href: content.href}, content.text) : el("span", attributes, content.text);
}
