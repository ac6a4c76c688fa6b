// The list of topics and logs.
import { command } from "./command.js";
import { pagedTable } from "./lists.js";
import { createTopic, heldBy } from "./topic-actions.js";
import { $, ago, bytes, number, plural, putAll, range } from "./view.js";

/** For each listed log, its end offset at the last polls. */
let ends = new Map();
const query = { sort: "name" };

function extent(log) {
  if (log.queue) return { text: "queue", title: "Show its jobs", link: { queue: log.name } };
  const state = (log.compact ? ", compacted" : "") + (log.index ? ", indexed" : "") + (log.closed ? ", closed" : "");
  return (log.partitionCount ? plural(log.partitionCount, "partition") : range(log.startOffset, log.endOffset)) + state;
}

/** The offsets of Kafka's groups are cursors, too, but are shown as groups. */
function cursorLags(log) {
  const cursors = log.cursors.filter(({ name }) => !name.startsWith("kafka:"));
  const text = cursors.map(({ name, lag, lost }) => `${name} ${number(lag)}${lost ? ` (${number(lost)} lost)` : ""}`).join(", ");
  return { text, title: text, kind: cursors.some(({ lost }) => lost) ? "bad" : "" };
}

function logRows(logs) {
  const time = Date.now();
  ends = new Map(logs.map((log) => [log.name, [...(ends.get(log.name) ?? []).slice(-4), { time, end: log.endOffset }]]));
  return logs.map((log) => {
    const [first] = ends.get(log.name);
    const rate = first.time === time ? "" : number(Math.round((Math.max(0, log.endOffset - first.end) * 1000) / (time - first.time)));
    return [
      { text: log.name, title: log.name, link: { topic: log.name } }, extent(log),
      { text: number(log.records), title: `Show the records of ${log.name}`, link: { log: log.name } },
      bytes(log.bytes), ago(log.lastTimestamp), rate, heldBy(log) || cursorLags(log),
    ];
  });
}

export function watchLogs(options) {
  ends.clear();
  putAll($("actions"), [{ text: "Create a topic", action: createTopic }]);
  const turnTo = pagedTable("logs", { ...options, query, command: command("log list") }, logRows);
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
