// The records of a log or topic: following, reading pages, searching, and the history of a key or tag.
import { toClipboard } from "./command.js";
import { letterActions, letterState, watchLetters } from "./letters.js";
import { bytesOf, errorText, isError, openRecord, preview } from "./record.js";
import { ask, pause, refusal } from "./server.js";
import { PAGE, findSource } from "./sources.js";
import { contents, showTitle } from "./topic.js";
import { $, fill, number, plural, put } from "./view.js";

/** Records in one request of a search. */
const SEARCH_PAGE = 2000;
/** The server keeps 1,024 bytes of an error, but any producer can write a longer header of that name. */
const ERROR_LENGTH = 4096;
/** The last records that were read, in that order. */
let records = [];
let reading = new AbortController();
/** What is shown; null until the server has described it. The form may already name another log. */
let source = null;
let connection = null;
/** The offset or position at which "Next records" goes on; empty for the start that the form names, null at the end. */
let next = null;
let isFromTyped = false;
/** Whether the records are the history of the form's key and tag. */
let isHistory = false;
let isDrawDue = false;
/** The log that the heading names. */
let titled = null;

const isSearch = () => ["key", "tag", "text"].some((id) => $(id).value !== "");
const say = (text, kind = "") => put($("following"), { text, kind, title: text });

function decode(field, format) {
  const text = preview(field, format);
  return $("follow").checked ? text.replace(/\s*\n\s*/g, " ") : text;
}

/** While following, the newest record is first, and each takes one line, except for a dead letter's error. */
function draw() {
  isDrawDue = false;
  $("records").classList.toggle("still", !$("follow").checked);
  $("records").classList.toggle("letters", records.some((record) => record.headers?.some(isError)));
  const rows = records.map((record) => {
    const [log, headers] = [source.logOf(record), record.headers ?? []];
    const others = headers.filter((header) => !isError(header)).map((header) => `${header.name}: ${decode(header)}`);
    return [
      { text: source.label(record), title: `${log}, offset ${record.offset}`, action: () => openRecord(log, record, letterActions(log, record)) },
      record.time.slice(0, 23).replace("T", " "), [record.key && decode(record.key), ...others].filter(Boolean).join(", "),
      decode(record, $("format").value), letterState(log, record),
      { text: headers.filter(isError).map(errorText).join("\n").slice(0, ERROR_LENGTH), kind: "bad" },
    ];
  });
  fill($("records"), $("follow").checked ? rows.reverse() : rows);
}

function add(more) {
  records = records.concat(more).slice(-PAGE);
  if (!isDrawDue) setTimeout(draw, 50);
  isDrawDue = true;
}

/** Shows records as they arrive. Returns when the log is closed; throws when the connection ends before. */
async function follow(place, signal) {
  const response = await ask(`${source.path}&live=sse&${place.query}`, { signal });
  const reader = (connection = response.body.pipeThrough(new TextDecoderStream()).getReader());
  say(`Following ${source.title}, newest first.`, "good");
  for (let rest = ""; ; ) {
    // The server sends something at least every 16 s.
    const timer = setTimeout(interrupt, 20000);
    const { value, done } = await reader.read().catch(() => ({ done: true }));
    clearTimeout(timer);
    if (done || signal.aborted) throw new Error(`the connection to ${location.host} is lost`);
    const events = (rest + value).split("\n\n");
    rest = events.pop();
    const lastID = events.findLast((event) => /^id: /m.test(event))?.match(/^id: (.*)/m)[1];
    const after = lastID && source.afterEvent(lastID);
    if (after) place.query = `offset=${after}`;
    const data = (event) => JSON.parse(event.slice(event.indexOf("data: ") + 6));
    add(events.filter((event) => /^id: .*\ndata: /.test(event)).slice(-PAGE).map(data));
    if (events.at(-1)?.startsWith("event: closed")) return say(`The ${source.kind} is closed: no more records will come.`);
    const problem = events.at(-1)?.startsWith("event: problem") && data(events.at(-1));
    if (problem) throw Object.assign(new Error(problem.detail), { isRefusal: problem.status < 500, reason: problem.reason });
  }
}

/** Returns the next records, and moves `place` behind them. A topic may give none before its end. */
async function readOn(place, parameters, signal) {
  const response = await ask(`${source.path}&${parameters}&timeout=1&${place.query}`, { signal });
  const batch = await response.json();
  signal.throwIfAborted();
  const after = response.headers.get("stream-next-offset");
  place.query = `offset=${after}`;
  place.transaction = response.headers.get("distlog-open-transaction");
  next = response.headers.has("stream-up-to-date") ? null : source.kind === "topic" || isHistory ? after : parseInt(after);
  return batch;
}

const heldBack = (place) => (place.transaction ? `, up to the open transaction “${place.transaction}”` : "");

async function readPage(place, signal) {
  do add(await readOn(place, `limit=${PAGE}`, signal));
  while (source.kind === "topic" && next !== null && !records.length && !place.transaction);
  say(`${records.length ? source.extent(records) : "No records"}${next === null ? `, up to the end of the ${source.kind}` : heldBack(place)}. Not following.`);
}

/** Whether a record has exactly the key and the tag of the form, and its text in the value or a header, in whatever case. */
function matcher() {
  const [key, tag] = ["key", "tag"].map((id) => btoa(String.fromCharCode(...new TextEncoder().encode($(id).value))));
  const isTag = (header) => header.name.toLowerCase() === "distlog-tag" && header.value === tag;
  const [text, decoder] = [$("text").value.toLowerCase(), new TextDecoder()];
  const hasText = (field) => decoder.decode(bytesOf(field)).toLowerCase().includes(text);
  return (record) => (!key || record.key?.value === key) && (!tag || record.headers?.some(isTag)) && (!text || [record, ...(record.headers ?? [])].some(hasText));
}

/** In a topic, the server picks the records of a key that a query can hold: short, and in ASCII. It does not say how many it has passed. */
const filter = (place) => (source?.kind === "topic" && /^[ -~]{1,1024}$/.test(place.key) ? `&key=${encodeURIComponent(place.key)}` : "");
const found = (place) => `${number(records.length)} found${filter(place) || isHistory ? "" : ` in ${plural(place.searched, "record")}`}`;

/** Reads until a page is full of matches, or up to the end. That of one log is where it ended when the search began. */
async function search(place, signal) {
  if (source.kind === "topic") $("progress").removeAttribute("value");
  do {
    say(`Searching ${source.title}: ${found(place)}…`);
    const batch = await readOn(place, `limit=${SEARCH_PAGE}${filter(place)}`, signal);
    add(batch.filter(place.matches).slice(0, PAGE - records.length));
    const searched = records.length === PAGE ? batch.indexOf(records.at(-1)) + 1 : batch.length;
    if (searched < batch.length) next = source.after(records.at(-1));
    place.searched += searched;
    if (source.kind === "topic") continue;
    if (next >= source.end) next = null;
    place.first ??= batch[0]?.offset ?? next;
    $("progress").value = next === null ? 1 : (next - place.first) / (source.end - place.first);
  } while (next !== null && records.length < PAGE && !place.transaction);
  say(found(place) + (next === null ? `, up to the end of the ${source.kind}.` : `${records.length < PAGE ? heldBack(place) : ""}. Next records searches on.`));
}

/** Reads a page of the records that have the key, the tag, or both, newest first. */
async function readHistory(place, signal) {
  if (source.kind === "topic") throw refusal(`a history is read in one partition, such as ${titled}@0; Latest finds that of a key`);
  $("progress").removeAttribute("value");
  const terms = [["key", place.key], [place.key ? "withTag" : "tag", place.tag]].filter(([, term]) => term);
  const query = terms.map(([name, term]) => `${name}=${encodeURIComponent(term)}`).join("&");
  do {
    say(`Searching ${source.title}: ${found(place)}…`);
    add(await readOn(place, `backward=true&limit=${PAGE - records.length}&${query}`, signal));
  } while (next !== null && records.length < PAGE && !place.transaction);
  const rest = next === null ? ", back to the start of the log" : place.transaction ? heldBack(place) : ". Next records shows older ones";
  say(`${plural(records.length, "record")} of the ${[place.key && "key", place.tag && "tag"].filter(Boolean).join(" and the ")}, newest first${rest}. ${source.isIndexed ? "Found by the index" : "The log has no index, so this is a scan"}.`);
}

/** Opens the latest record of the form's key. */
async function lookUp() {
  const [log, key] = [$("log").value.trim(), $("key").value];
  if (!key) return say("Enter a key to look up its latest record.", "bad");
  reading.abort();
  const { signal } = (reading = new AbortController());
  [$("follow").checked, $("stop").disabled, $("copy").disabled, records, next] = [false, true, true, [], ""];
  draw();
  say(`Looking up the key in ${log}…`);
  try {
    const record = await (await ask(`/v1/keys/${encodeURIComponent(log)}?encoding=base64&key=${encodeURIComponent(key)}`, { signal })).json();
    const name = record.partition === undefined ? log : `${log.split("@")[0]}@${record.partition}`;
    say(`The key's latest record is at offset ${number(record.offset)} of ${name}. Not following.`);
    openRecord(name, record);
  } catch (error) {
    if (!signal.aborted) say(`No record: ${error.message}.`, "bad");
  }
}

async function copy(from) {
  if (!source) return;
  const command = `${source.command(records, from)} ${$("follow").checked ? "--follow" : `-n ${records.length || PAGE}`}`;
  say(`${(await toClipboard(command)) ? "Copied" : "Copy this"}: ${command}`);
}

/** Gives up the connection, because the server does not answer other requests. */
export const interrupt = () => connection?.cancel().catch(() => {});

function showHeading(log) {
  showTitle((titled = log), "records");
  contents(log).then(({ queue }) => log === titled && showTitle(log, "records", !!queue), () => {});
}

/** Shows what the form asks for, and goes on after errors that may pass. A position in a topic takes the place of “From”. */
async function show(position = "") {
  reading.abort();
  const { signal } = (reading = new AbortController());
  const [log, from] = [$("log").value.trim(), $("from").value.trim()];
  const place = { searched: 0, key: $("key").value, tag: $("tag").value, matches: matcher() };
  const read = isHistory ? readHistory : isSearch() ? search : $("follow").checked ? follow : readPage;
  if (isSearch()) $("follow").checked = false;
  [$("stop").disabled, $("progress").value, next] = [!isSearch(), 0, position];
  $("copy").disabled = isSearch() || position !== ""; // its command would print other records
  $("copy").onclick = () => copy(from);
  $("stop").onclick = () => {
    reading.abort();
    $("stop").disabled = true;
    say(`Stopped: ${found(place)}. Next records searches on.`);
  };
  const address = Object.entries({ log, ...(isHistory && { key: place.key, tag: place.tag }) }).filter(([, value]) => value);
  history.replaceState(null, "", `?${new URLSearchParams(address)}`);
  if (log !== titled) showHeading(log);
  [source, records] = [null, []];
  draw();
  while (!signal.aborted) {
    try {
      if (!place.query) {
        const described = await findSource(log, signal);
        signal.throwIfAborted();
        place.query = position ? `offset=${position}` : from ? described.start(from) : read === search ? "offset=-1" : isHistory ? "offset=now" : described.newest;
        source = described;
      }
      await read(place, signal);
      break;
    } catch (error) {
      if (signal.aborted) return;
      // The topic had one partition, and has grown.
      if (error.reason === "PARTITION_NEEDED") return void show();
      say(`Not ${isSearch() ? "searching" : "following"}: ${error.message}.${error.isRefusal ? "" : " Trying again."}`, "bad");
      if (error.isRefusal) break;
      await pause(500);
    }
  }
  if (!signal.aborted) $("stop").disabled = true;
  if (!signal.aborted && isHistory) $("progress").value = 0;
}

/** Follows a log until the viewer leaves, or shows the history that the address names. */
export function openRecords(name, signal, key = "", tag = "") {
  [$("log").value, $("from").value, $("key").value, $("tag").value, $("text").value] = [name, "", key, tag, ""];
  [$("follow").checked, isHistory] = [true, key !== "" || tag !== ""];
  signal.addEventListener("abort", () => {
    reading.abort();
    [records, titled] = [[], null];
  });
  watchLetters(() => records.map((record) => [source.logOf(record), record]), draw, signal);
  show();
}

$("search").onsubmit = (event) => {
  event.preventDefault();
  isHistory = false;
  // Following would push the record that was searched for out of sight.
  if ($("from").value.trim()) $("follow").checked = false;
  show();
};
$("follow").onchange = () => {
  if ($("follow").checked) $("key").value = $("tag").value = $("text").value = "";
  $("from").value = $("follow").checked || source?.kind === "topic" ? "" : (records[0]?.offset ?? "");
  isFromTyped = isHistory = false;
  show();
};
$("more").onclick = () => {
  if ($("follow").checked) return;
  if (next === null) return say("There were no more records. Show looks again.");
  if (typeof next === "string") return show(next);
  [$("from").value, isFromTyped] = [next, false];
  $("search").requestSubmit();
};
// Another search starts over, unless the viewer has typed where.
$("from").oninput = () => ([isFromTyped, next, isHistory] = [true, "", false]);
$("log").oninput = $("key").oninput = $("tag").oninput = $("text").oninput = () => {
  [next, isHistory] = ["", false];
  if (!isFromTyped) $("from").value = "";
};
$("format").onchange = draw;
$("latest").onclick = lookUp;
$("history").onclick = () => {
  if (!$("key").value && !$("tag").value) return say("Enter a key or a tag to show its history.", "bad");
  [$("from").value, $("text").value, isFromTyped, isHistory] = ["", "", false, true];
  show();
};
