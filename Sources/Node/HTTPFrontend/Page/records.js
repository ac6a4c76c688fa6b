// The records of one log: following, reading pages, and searching.
import { bytesOf, openRecord, preview } from "./record.js";
import { ask, pause, stream } from "./server.js";
import { $, fill, number, plural, put } from "./view.js";

const PAGE = 100;
/** Records in one request of a search. */
const SEARCH_PAGE = 2000;
/** The last records that were read, oldest first. */
let records = [];
let reading = new AbortController();
/** The log that is shown. The form may already name another. */
let log = "";
let connection = null;
/** The offset at which "Next records" goes on; null at the end of the log. */
let next = null;
let isFromTyped = false;
let isDrawDue = false;

const isSearch = () => $("key").value !== "" || $("text").value !== "";
const say = (text, kind = "") => put($("following"), { text, kind, title: text });

function decode(field, format) {
  const text = preview(field, format);
  return $("follow").checked ? text.replace(/\s*\n\s*/g, " ") : text;
}

/** While following, the newest record is first, and each takes one line. */
function draw() {
  isDrawDue = false;
  $("records").classList.toggle("still", !$("follow").checked);
  const rows = records.map((record) => [
    { text: String(record.offset), action: () => openRecord(log, record) }, record.time.slice(0, 23).replace("T", " "),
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

/** The response to HEAD has no sentence that explains an error, so a GET asks for it. */
const head = (signal) => ask(stream(log), { method: "HEAD", signal }).catch(() => ask(`${stream(log)}?offset=now`, { signal }));

/** The query for the first record to show. */
async function start(signal) {
  const from = $("from").value.trim();
  if (/^[\d,]+$/.test(from)) return `offset=${from.replaceAll(",", "")}`;
  if (from) {
    const time = new Date(/(Z|[+-]\d\d:\d\d)$/i.test(from) || from.length <= 10 ? from : `${from.replace(" ", "T")}Z`);
    if (!/^\d{4}-/.test(from) || Number.isNaN(+time)) throw Object.assign(new Error("“From” must be an offset, or a time in UTC like 2030-01-31 12:00"), { isRefusal: true });
    return `time=${time.toISOString()}`;
  }
  if (isSearch()) return "offset=-1";
  const { headers } = await head(signal);
  const first = parseInt(headers.get("stream-next-offset")) - PAGE;
  return `offset=${first > parseInt(headers.get("distlog-start-offset")) ? first : -1}`;
}

/** Shows records as they arrive. Returns when the log is closed; throws when the connection ends before. */
async function follow(place, signal) {
  const response = await ask(`${stream(log)}?view=records&encoding=base64&live=sse&${place.query}`, { signal });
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
  const response = await ask(`${stream(log)}?view=records&encoding=base64&limit=${PAGE}&${place.query}`, { signal });
  add(await response.json());
  const shown = records.length ? `Offsets ${number(records[0].offset)} to ${number(records.at(-1).offset)}` : "No records";
  const isAtEnd = response.headers.has("stream-up-to-date");
  next = isAtEnd ? null : parseInt(response.headers.get("stream-next-offset"));
  say(`${shown}${isAtEnd ? ", up to the end of the log" : ""}. Not following.`);
}

/** Whether a record has exactly the key of the form, and its text in the value or a header, in whatever case. */
function matcher() {
  const key = btoa(String.fromCharCode(...new TextEncoder().encode($("key").value)));
  const [text, decoder] = [$("text").value.toLowerCase(), new TextDecoder()];
  const hasText = (field) => decoder.decode(bytesOf(field)).toLowerCase().includes(text);
  return (record) => (!key || record.key?.value === key) && (!text || [record, ...(record.headers ?? [])].some(hasText));
}

const found = (place) => `${number(records.length)} found in ${plural(place.searched, "record")}`;

/** Reads until a page is full of matches, or up to where the log ended when the search began. */
async function search(place, signal) {
  place.end ??= parseInt((await head(signal)).headers.get("stream-next-offset"));
  do {
    say(`Searching ${log}: ${found(place)}…`);
    const response = await ask(`${stream(log)}?view=records&encoding=base64&limit=${SEARCH_PAGE}&${place.query}`, { signal });
    const batch = await response.json();
    signal.throwIfAborted();
    const after = response.headers.get("stream-next-offset");
    add(batch.filter(place.matches).slice(0, PAGE - records.length));
    next = records.length === PAGE ? records.at(-1).offset + 1 : parseInt(after);
    place.searched += batch.filter((record) => record.offset < next).length;
    place.query = `offset=${after}`;
    $("progress").value = next >= place.end ? 1 : place.searched / (place.searched + place.end - next);
  } while (next < place.end && records.length < PAGE);
  if (next >= place.end) next = null;
  say(found(place) + (next === null ? ", up to the end of the log." : ". Next records searches on."));
}

/** Gives up the connection, because the server does not answer other requests. */
export const interrupt = () => connection?.cancel().catch(() => {});

/** Shows what the form asks for, and goes on after errors that may pass. */
export async function show() {
  reading.abort();
  const { signal } = (reading = new AbortController());
  const place = { searched: 0, matches: matcher() };
  const read = isSearch() ? search : $("follow").checked ? follow : readPage;
  if (isSearch()) $("follow").checked = false;
  [$("stop").disabled, $("progress").value, next] = [!isSearch(), 0, $("from").value];
  $("copy").disabled = isSearch(); // its command would print other records
  $("stop").onclick = () => {
    reading.abort();
    $("stop").disabled = true;
    say(`Stopped: ${found(place)}. Next records searches on.`);
  };
  log = $("log").value.trim();
  history.replaceState(null, "", `?log=${encodeURIComponent(log)}`);
  records = [];
  draw();
  while (!signal.aborted) {
    try {
      place.query ??= await start(signal);
      await read(place, signal);
      break;
    } catch (error) {
      if (signal.aborted) return;
      say(`Not ${read === search ? "searching" : "following"}: ${error.message}.${error.isRefusal ? "" : " Trying again."}`, "bad");
      if (error.isRefusal) break;
      await pause(500);
    }
  }
  if (!signal.aborted) $("stop").disabled = true;
}

/** Follows a log. */
export function openLog(name) {
  [$("log").value, $("from").value, $("key").value, $("text").value, $("follow").checked] = [name, "", "", "", true];
  $("tail").scrollIntoView();
  show();
}

$("search").onsubmit = (event) => {
  event.preventDefault();
  // Following would push the record that was searched for out of sight.
  if ($("from").value.trim()) $("follow").checked = false;
  $("tail").scrollIntoView();
  show();
};
$("follow").onchange = () => {
  if ($("follow").checked) $("key").value = $("text").value = "";
  $("from").value = $("follow").checked ? "" : (records[0]?.offset ?? "");
  isFromTyped = false;
  show();
};
$("more").onclick = () => {
  if ($("follow").checked) return;
  if (next === null) return say("There were no more records. Show looks again.");
  [$("from").value, isFromTyped] = [next, false];
  $("search").requestSubmit();
};
// Another search starts over, unless the viewer has typed where.
$("from").oninput = () => (isFromTyped = true);
$("log").oninput = $("key").oninput = $("text").oninput = () => {
  if (!isFromTyped) $("from").value = "";
};
$("format").onchange = draw;
$("copy").onclick = async () => {
  const range = $("follow").checked ? "--follow" : `-n ${records.length || PAGE}`;
  const command = `distlog-client consume --log ${log.replace(/[^\w.-]/g, "")} --from ${records[0]?.offset ?? "earliest"} ${range}`;
  await navigator.clipboard.writeText(command).then(() => say(`Copied: ${command}`), () => say(`Copy this: ${command}`));
};
