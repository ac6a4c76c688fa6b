// Writes to the document. All text from the server is set as text, never as HTML.

export const $ = (id) => document.getElementById(id);
export const number = (value) => value.toLocaleString("en-US");

export function bytes(count) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, count)) / 10));
  return `${(count / 1024 ** power).toFixed(power ? 1 : 0)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export const range = (start, end) => (end > start ? `${number(start)} – ${number(end - 1)}` : "empty");
export const plural = (count, word) => `${number(count)} ${word}${count === 1 ? "" : "s"}`;

/** How long ago a time was; empty without one. */
export function ago(time) {
  if (!time) return "";
  const seconds = Math.max(0, (Date.now() - Date.parse(time)) / 1000);
  const [size, unit] = [[86400, "days"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= 2 * size) ?? [1, "s"];
  return `${number(Math.floor(seconds / size))} ${unit} ago`;
}

/** Sets the content of an element: a string, or {text, kind, title, action}, where an action makes a button. Touches only what has changed. */
export function put(element, content) {
  const { text, kind = element.classList.contains("note") ? "note" : "", title = "", action } = typeof content === "string" ? { text: content } : content;
  if (!action !== !element.firstElementChild) element.replaceChildren(...(action ? [document.createElement("button")] : []));
  const holder = element.firstElementChild ?? element;
  if (action) holder.onclick = action;
  if (holder.textContent !== text) holder.textContent = text;
  if (element.className !== kind) element.className = kind;
  if (element.title !== title) element.title = title;
  return element;
}

/** Sets the rows of a table. They stay in place, and so does the keyboard's focus. */
export function fill(table, rows) {
  const body = table.tBodies[0];
  while (body.rows.length > rows.length) body.deleteRow(-1);
  rows.forEach((cells, place) => {
    const row = body.rows[place] ?? body.insertRow();
    cells.forEach((cell, column) => put(row.cells[column] ?? row.insertCell(), cell));
  });
}

/** Sets the terms and descriptions of a list. */
export function describe(list, pairs) {
  list.replaceChildren(...pairs.flatMap(([term, text]) => [put(document.createElement("dt"), term), put(document.createElement("dd"), text)]));
}
