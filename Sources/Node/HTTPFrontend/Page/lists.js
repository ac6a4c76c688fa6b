// Tables that the server sorts and cuts into pages, and that of the logs.
import { openLog } from "./records.js";
import { poll } from "./server.js";
import { $, ago, bytes, describe, fill, number, plural, put, range } from "./view.js";

const ROWS = 50;
const POLL_MS = 1000;
const PATIENCE_MS = 60000;
/** Younger transactions are not shown: a healthy producer nearly always has one open. */
const HELD_MS = 2000;

/** Keeps the table `name` filled from /v1/`name`, with the parameters in `query`. Returns a function that turns to a page. */
export function pagedTable(name, query, rowsOf, remark = () => "") {
  const part = (suffix) => $(`${name}-${suffix}`);
  let [page, pages] = [1, 1];
  const path = () => `/v1/${name}?${new URLSearchParams({ ...query, partitions: "all", prefix: part("prefix").value.trim(), skip: (page - 1) * ROWS, limit: ROWS })}`;
  const refresh = poll(path, POLL_MS, (response) => {
    const { [name]: items, total } = response;
    pages = Math.max(1, Math.ceil(total / ROWS));
    if (page > pages) return turnTo(pages);
    const first = (page - 1) * ROWS + 1;
    put(part("note"), (total ? `${range(first, first + items.length)} of ${number(total)}` : "none") + remark(response));
    [part("previous").disabled, part("next").disabled] = [page === 1, page === pages];
    fill($(name), rowsOf(items));
  }, (error) => {
    if (error.isRefusal) fill($(name), []);
    put(part("note"), { text: error.message, title: error.message, kind: "note bad" });
  }, PATIENCE_MS);

  function turnTo(wanted) {
    part("page").value = page = Math.max(1, Math.min(pages, Math.floor(wanted)));
    $(name).parentElement.scrollTop = 0;
    refresh();
  }
  part("prefix").oninput = () => turnTo(1);
  part("previous").onclick = () => turnTo(page - 1);
  part("next").onclick = () => turnTo(page + 1);
  part("page").onchange = () => turnTo(+part("page").value);
  return turnTo;
}

/** For each listed log, its end offset at the last polls. */
let ends = new Map();

/** The offsets of a log. A topic has a button instead, which lists its partitions. */
function extent(log) {
  const state = (log.compact ? ", compacted" : "") + (log.closed ? ", closed" : "");
  if (!log.partitionCount) return range(log.startOffset, log.endOffset) + state;
  const action = () => {
    $("logs-prefix").value = `${log.name}@`;
    $("logs-prefix").dispatchEvent(new Event("input"));
  };
  return { text: plural(log.partitionCount, "partition") + state, action };
}

function showTransaction({ name, partitionCount, stableOffset, endOffset, openTransaction: { id, openMs, timeoutMs } }) {
  const seconds = (time) => `${number(Math.floor(time / 1000))} s`;
  put($("transaction-title"), `Readers of ${name} wait for a transaction`);
  describe($("transaction-facts"), [
    ["Transactional id", id], ["Open for", seconds(openMs)], ["Timeout", seconds(timeoutMs)],
    ["Offsets held back", partitionCount ? `${number(endOffset - stableOffset)} in all partitions` : range(stableOffset, endOffset)],
    ["To give up its records", `distlog-client transaction abort ${id.replace(/^-/, "-- -")}`],
  ]);
  $("transaction").showModal();
}

/** The lag of a log's cursors, after the transaction that its readers wait for. */
function readers(log) {
  const isHeld = log.openTransaction?.openMs >= HELD_MS;
  const cursors = log.cursors.map((cursor) => `${cursor.name} ${number(cursor.lag)}${cursor.lost ? ` (${number(cursor.lost)} lost)` : ""}`);
  const text = [...(isHeld ? [`held by ${log.openTransaction.id}`] : []), ...cursors].join(", ");
  return { text, title: text, kind: log.cursors.some((cursor) => cursor.lost) ? "bad" : "", action: isHeld && (() => showTransaction(log)) };
}

function logRows(logs) {
  const time = Date.now();
  ends = new Map(logs.map((log) => [log.name, [...(ends.get(log.name) ?? []).slice(-4), { time, end: log.endOffset }]]));
  return logs.map((log) => {
    const [first] = ends.get(log.name);
    const rate = first.time === time ? "" : number(Math.round((Math.max(0, log.endOffset - first.end) * 1000) / (time - first.time)));
    return [
      { text: log.name, title: log.name, action: () => openLog(log.name) }, extent(log),
      number(log.records), bytes(log.bytes), ago(log.lastTimestamp), rate, readers(log),
    ];
  });
}

export function watchLogs() {
  const query = { sort: "name" };
  const turnTo = pagedTable("logs", query, logRows);
  $("logs").tHead.onclick = ({ target }) => {
    if (!target.value) return;
    // The first click shows the largest or newest first, the second the opposite.
    const [usual, opposite] = target.value === "name" ? ["name", "-name"] : [`-${target.value}`, target.value];
    query.sort = query.sort === usual ? opposite : usual;
    $("logs").querySelector("[aria-sort]").removeAttribute("aria-sort");
    target.parentElement.setAttribute("aria-sort", query.sort.startsWith("-") ? "descending" : "ascending");
    turnTo(1);
  };
}
