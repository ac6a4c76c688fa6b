// Requests to the server, helpers for the document, and the records of one log.

export const $ = (id) => document.getElementById(id);
export const number = (value) => value.toLocaleString("en-US");
export const pause = (milliseconds) => new Promise((done) => setTimeout(done, milliseconds));

/** Stays in memory. Without one, the browser's client certificate counts. */
let token = null;
export const setToken = (value) => (token = value);

/** Returns a successful response. Errors have a `message` for the viewer; `isRefusal` if asking again would not help. */
export async function ask(path, options = {}) {
  if (/[^!-~]/.test(token ?? "")) throw Object.assign(new Error("the access token has a space or another invalid character"), { isRefusal: true });
  let response;
  try {
    response = await fetch(new URL(`..${path}`, import.meta.url), { ...options, cache: "no-store", headers: token ? { authorization: `Bearer ${token}` } : {} });
  } catch {
    throw Object.assign(new Error(`${location.host} does not answer`), { isSilence: true });
  }
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({ detail: response.statusText }));
  const message = problem.detail + (response.status === 401 ? "; enter a token, or open the link of `distlogd dev` again" : "");
  throw Object.assign(new Error(message), { isRefusal: response.status < 500 });
}

/** Sets the content of an element: a string, or {text, kind, title, isButton}. Touches only what has changed. */
export function put(element, content) {
  const { text, kind = element.classList.contains("note") ? "note" : "", title = "", isButton } = typeof content === "string" ? { text: content } : content;
  const holder = isButton ? (element.firstElementChild ?? element.appendChild(document.createElement("button"))) : element;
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

// Records

const PAGE = 100;
/** A longer value is cut. */
const SHOWN_BYTES = 4096;
/** The last records that were read, oldest first. */
let records = [];
let reading = new AbortController();
/** The log that is shown. The form may already name another. */
let log = "";
let connection = null;
let isAtEnd = false;
let isDrawDue = false;

const stream = () => `/v1/stream/${encodeURIComponent(log)}`;
const say = (text, kind = "") => put($("following"), { text, kind, title: text });

function decode({ value }, format = "text") {
  const all = Math.floor((value.replace(/=+$/, "").length * 3) / 4);
  const bytes = Uint8Array.from(atob(value.slice(0, Math.ceil(SHOWN_BYTES / 3) * 4)), (character) => character.charCodeAt(0));
  const rest = all > bytes.length ? ` … (${number(all)} bytes)` : "";
  if (format === "hex") return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ") + rest;
  let text = new TextDecoder().decode(bytes);
  try {
    // Large numbers keep their digits where the browser can do that.
    const exact = (_, parsed, context) => (typeof parsed === "number" && JSON.rawJSON ? JSON.rawJSON(context.source) : parsed);
    if (format === "JSON") text = JSON.stringify(JSON.parse(text, exact), null, 2);
  } catch {
    // No JSON: it is shown as text.
  }
  return ($("follow").checked ? text.replace(/\s*\n\s*/g, " ") : text) + rest;
}

/** While following, the newest record is first, and each takes one line. */
function draw() {
  isDrawDue = false;
  $("records").classList.toggle("still", !$("follow").checked);
  const rows = records.map((record) => [
    String(record.offset), record.time.slice(0, 23).replace("T", " "),
    [record.key && decode(record.key), ...(record.headers ?? []).map((header) => `${header.name}: ${decode(header)}`)].filter(Boolean).join(", "),
    decode(record, $("format").value),
  ]);
  fill($("records"), $("follow").checked ? rows.reverse() : rows);
}

function add(more) {
  records = records.concat(more).slice(-PAGE);
  if (!isDrawDue) setTimeout(draw, 50);
  isDrawDue = true;
}

/** The query for the first record to show. */
async function start(signal) {
  const from = $("from").value.trim();
  if (/^[\d,]+$/.test(from)) return `offset=${from.replaceAll(",", "")}`;
  if (from) {
    const time = new Date(/(Z|[+-]\d\d:\d\d)$/i.test(from) || from.length <= 10 ? from : `${from.replace(" ", "T")}Z`);
    if (!/^\d{4}-/.test(from) || Number.isNaN(+time)) throw Object.assign(new Error("“From” must be an offset, or a time in UTC like 2030-01-31 12:00"), { isRefusal: true });
    return `time=${time.toISOString()}`;
  }
  // The response to HEAD has no sentence that explains an error.
  const { headers } = await ask(stream(), { method: "HEAD", signal }).catch(() => ask(`${stream()}?offset=now`, { signal }));
  const first = parseInt(headers.get("stream-next-offset")) - PAGE;
  return `offset=${first > parseInt(headers.get("distlog-start-offset")) ? first : -1}`;
}

/** Shows records as they arrive. Returns when the log is closed; throws when the connection ends before. */
async function follow(place, signal) {
  const response = await ask(`${stream()}?view=records&encoding=base64&live=sse&${place.query}`, { signal });
  const reader = (connection = response.body.pipeThrough(new TextDecoderStream()).getReader());
  say(`Following ${log}, newest first.`, "good");
  for (let rest = ""; ; ) {
    // The server sends something at least every 16 s.
    const timer = setTimeout(interrupt, 20000);
    const { value, done } = await reader.read().catch(() => ({ done: true }));
    clearTimeout(timer);
    if (done || signal.aborted) throw new Error(`the connection to ${location.host} is lost`);
    const events = (rest + value).split("\n\n");
    rest = events.pop();
    const lastID = events.findLast((event) => /^id: -?\d/m.test(event))?.match(/^id: (.*)/m)[1];
    if (lastID) place.query = `offset=${parseInt(lastID) + 1}~${lastID.split("~")[1] ?? 0}`;
    const data = (event) => JSON.parse(event.slice(event.indexOf("data: ") + 6));
    add(events.filter((event) => event.startsWith("id: ")).slice(-PAGE).map(data));
    if (events.at(-1)?.startsWith("event: closed")) return say("The log is closed: no more records will come.");
    const problem = events.at(-1)?.startsWith("event: problem") && data(events.at(-1));
    if (problem) throw Object.assign(new Error(problem.detail), { isRefusal: problem.status < 500 });
  }
}

async function readPage(place, signal) {
  const response = await ask(`${stream()}?view=records&encoding=base64&limit=${PAGE}&${place.query}`, { signal });
  add(await response.json());
  const shown = records.length ? `Offsets ${number(records[0].offset)} to ${number(records.at(-1).offset)}` : "No records";
  isAtEnd = response.headers.has("stream-up-to-date");
  say(`${shown}${isAtEnd ? ", up to the end of the log" : ""}. Not following.`);
}

/** Gives up the connection, because the server does not answer other requests. */
export const interrupt = () => connection?.cancel().catch(() => {});

/** Shows what the form asks for, and goes on after errors that may pass. */
export async function show() {
  reading.abort();
  const { signal } = (reading = new AbortController());
  const place = {};
  log = $("log").value.trim();
  history.replaceState(null, "", `?log=${encodeURIComponent(log)}`);
  records = [];
  draw();
  while (!signal.aborted) {
    try {
      place.query ??= await start(signal);
      return await ($("follow").checked ? follow : readPage)(place, signal);
    } catch (error) {
      if (signal.aborted) return;
      say(`Not following: ${error.message}.${error.isRefusal ? "" : " Trying again."}`, "bad");
      if (error.isRefusal) return;
      await pause(500);
    }
  }
}

$("search").onsubmit = (event) => {
  event.preventDefault();
  // Following would push the record that was searched for out of sight.
  if ($("from").value.trim()) $("follow").checked = false;
  show();
};
$("follow").onchange = () => {
  $("from").value = $("follow").checked ? "" : (records[0]?.offset ?? "");
  show();
};
$("more").onclick = () => {
  if ($("follow").checked) return;
  if (isAtEnd) return say("There were no more records. Show looks again.");
  if (records.length) $("from").value = records.at(-1).offset + 1;
  $("search").requestSubmit();
};
$("format").onchange = draw;
$("copy").onclick = async () => {
  const range = $("follow").checked ? "--follow" : `-n ${records.length || PAGE}`;
  const command = `distlog-client consume --log ${log.replace(/[^\w.-]/g, "")} --from ${records[0]?.offset ?? "earliest"} ${range}`;
  await navigator.clipboard.writeText(command).then(() => say(`Copied: ${command}`), () => say(`Copy this: ${command}`));
};
