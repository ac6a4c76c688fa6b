// Writes to the document. All text from the server is set as text, never as HTML.

export const $ = (id) => document.getElementById(id);
export const number = (value) => value.toLocaleString("en-US");

export function bytes(count) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, count)) / 10));
  return `${(count / 1024 ** power).toFixed(power ? 1 : 0)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export const range = (start, end) => (end > start ? `${number(start)} – ${number(end - 1)}` : "empty");
export const plural = (count, word) => `${number(count)} ${word}${count === 1 ? "" : "s"}`;

/** A length of time, rounded down. */
export function duration(milliseconds) {
  const seconds = Math.max(0, milliseconds / 1000);
  const [size, unit] = [[86400, "days"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= 2 * size) ?? [1, "s"];
  return `${number(Math.floor(seconds / size))} ${unit}`;
}

/** How long ago a time was; empty without one. */
export const ago = (time) => (time ? `${duration(Date.now() - Date.parse(time))} ago` : "");

export const TIME_UNITS = { d: 86400e3, h: 3600e3, m: 60e3, s: 1000, ms: 1 };
export const SIZE_UNITS = { TiB: 2 ** 40, GiB: 2 ** 30, MiB: 2 ** 20, KiB: 1024, B: 1 };

/** An amount in the largest unit that divides it, as the command line reads it. */
export function exact(amount, units) {
  const [unit, size] = Object.entries(units).find(([, size]) => amount % size === 0);
  return `${amount / size}${unit}`;
}

/** A time of the methods, which count nanoseconds; empty without one. */
export const timeText = (nanoseconds) => (nanoseconds ? `${new Date(nanoseconds / 1e6).toISOString().slice(0, 19).replace("T", " ")} UTC` : "");
export const since = (nanoseconds) => (nanoseconds ? ago(new Date(nanoseconds / 1e6).toISOString()) : "");
export const until = (nanoseconds) => (nanoseconds / 1e6 > Date.now() ? `in ${duration(nanoseconds / 1e6 - Date.now())}` : since(nanoseconds));
export const moment = (nanoseconds) => nanoseconds && `${timeText(nanoseconds)}, ${until(nanoseconds)}`;
export const sum = (items, valueOf) => items.reduce((total, item) => total + valueOf(item), 0);
export const topicOf = (log) => log.split("@")[0];
export const make = (tag, properties = {}) => Object.assign(document.createElement(tag), properties);

/** Spells out bidirectional controls, as the command line does. They would reorder the text that follows them. */
export const visible = (text) => text.replace(/\p{Bidi_Control}/gu, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`);

/**
 * Sets the content of an element: a string, or {text, kind, title}. With `action` it is a button, and with `link` a link
 * to the view that has these parameters. Touches only what has changed.
 */
export function put(element, content) {
  const { text, kind = element.classList.contains("note") ? "note" : "", title = "", action, link } = typeof content === "string" ? { text: content } : content;
  const tag = action ? "button" : link ? "a" : undefined;
  if (tag !== element.firstElementChild?.localName) element.replaceChildren(...(tag ? [make(tag)] : []));
  const holder = element.firstElementChild ?? element;
  if (action) holder.onclick = action;
  if (link) holder.href = `?${new URLSearchParams(link)}`;
  const [shown, tip] = [text ?? "", title].map((each) => visible(String(each)));
  if (holder.textContent !== shown) holder.textContent = shown;
  if (element.className !== kind) element.className = kind;
  if (element.title !== tip) element.title = tip;
  return element;
}

/** Sets the children of an element. They stay in place, and so does the keyboard's focus. */
export function putAll(parent, contents, tagAt = () => "span") {
  while (parent.children.length > contents.length) parent.lastElementChild.remove();
  contents.forEach((content, place) => put(parent.children[place] ?? parent.appendChild(make(tagAt(place))), content));
}

/** Sets the rows of a table. On a phone, each cell shows the name of its column. */
export function fill(table, rows) {
  const [body, heads] = [table.tBodies[0], table.tHead.rows[0].cells];
  while (body.rows.length > rows.length) body.deleteRow(-1);
  while (body.rows.length < rows.length) {
    const row = body.insertRow();
    for (const head of heads) Object.assign(row.insertCell().dataset, head.dataset, { label: head.textContent });
  }
  rows.forEach((cells, place) => putAll(body.rows[place], cells));
}

/** Sets the terms and descriptions of a list. */
export const describe = (list, pairs) => putAll(list, pairs.flat(), (place) => (place % 2 ? "dd" : "dt"));
/** The same without the terms that have no description. */
export const facts = (list, pairs) => describe(list, pairs.filter(([, text]) => text));

/** Ends the wait of an element's section. With an error, it says why it has no data, and which command has them. */
export function settle(element, error, command = "") {
  const section = element.closest("section");
  section.classList.remove("loading");
  section.classList.toggle("refused", !!error?.isRefusal);
  const parts = error?.isRefusal ? [`Not shown: ${error.message}.`, command] : error ? [`Not updated: ${error.message}.`] : [];
  putAll(section.querySelector(".problem"), parts, (place) => (place ? "code" : "span"));
}
