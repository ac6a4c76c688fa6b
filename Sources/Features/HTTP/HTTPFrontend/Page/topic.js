// The view of a topic: its contents, settings, consumers and partitions.
import { command } from "./command.js";
import { watchConsumers } from "./consumers.js";
import { pagedTable } from "./lists.js";
import { changeRetention } from "./retention.js";
import { setTitle } from "./router.js";
import { call, json, poll, refusal } from "./server.js";
import { eraseRecords, heldBy, writeRecord } from "./topic-actions.js";
import { $, TIME_UNITS, ago, bytes, exact, facts, number, plural, putAll, range, settle, timeText, topicOf } from "./view.js";

/** The queue that was shown last. Its other views have the right heading before the server has described it. */
let lastQueue = null;

export function showTabs(log, view, isQueue) {
  lastQueue = isQueue ? log : null;
  const tabs = [isQueue && ["queue", "Jobs", { queue: log }], ["topic", "Details", { topic: topicOf(log) }], ["records", "Records", { log }]].filter(Boolean);
  putAll($("tabs"), tabs.map(([, text, link]) => ({ text, link })));
  $("tabs").querySelectorAll("a").forEach((link, place) => (link.ariaCurrent = tabs[place][0] === view ? "page" : null));
}

/** The heading that a topic shares with the view of its records. A queue has no retention, and no look-up by key. */
export function showTitle(log, view, isQueue = log === lastQueue) {
  setTitle(isQueue ? `Queue ${log}` : log);
  showTabs(log, view, isQueue);
  $("latest").hidden = $("history").hidden = isQueue;
  const write = { text: isQueue ? "Add a job" : "Write a record", action: () => writeRecord(log, isQueue) };
  const erase = log === "default" ? [] : [{ text: "Erase", action: () => eraseRecords(topicOf(log)) }];
  putAll($("actions"), isQueue ? [write, ...erase] : [{ text: "Change retention", action: () => changeRetention(topicOf(log)) }, write, ...erase]);
}

function showContents(log) {
  showTitle(log.name, "topic", !!log.queue);
  // A queue has no consumers or partitions, and its own view has its settings.
  for (const id of ["settings-facts", "consumers", "partitions"]) $(id).closest("section").hidden = !!log.queue;
  facts($("topic-facts"), [
    ["Records", { text: number(log.records), link: { log: log.name } }], ["Size", bytes(log.bytes)], ["Partitions", number(log.partitionCount ?? 1)],
    ["Last write", ago(log.lastTimestamp) || "none"], ["Content type", log.contentType], ["Readers", heldBy(log)],
  ]);
  settle($("topic-facts"));
}

// The fields of a LogConfig that have a row of their own wording, or need none.
const WORDED = [
  "retentionMs", "retentionBytes", "retentionRecords", "retainForCursors", "compact", "compactAfterMs", "tombstoneRetentionMs", "readOnly", "index",
  "maxRecordBytes", "keepBatches", "expiresUnixNano", "expireIdleMs", "labels", "partitions", "segmentBytes", "contentType",
];

/** The row of any other setting, from its field's name. It is empty for one that is off or has no limit. */
function plainRow([name, value]) {
  const [, words, unit] = name.match(/^(.+?)(Ms|Bytes)?$/);
  const label = words[0].toUpperCase() + words.slice(1).replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
  const format = { Ms: (amount) => exact(amount, TIME_UNITS), Bytes: bytes }[unit] ?? number;
  return [label, value === "TOGGLE_ON" ? "on" : value > 0 && format(+value)];
}

function showSettings({ config, closed }) {
  const isOn = (name) => config[name] === "TOGGLE_ON";
  const time = (milliseconds) => (milliseconds > 0 ? exact(milliseconds, TIME_UNITS) : "0s");
  const limits = [
    config.retentionMs > 0 && time(config.retentionMs), config.retentionBytes > 0 && bytes(+config.retentionBytes),
    config.retentionRecords > 0 && plural(+config.retentionRecords, "record"),
  ].filter(Boolean).join(", ");
  facts($("settings-facts"), [
    ["Retention", limits ? `at most ${limits}${config.partitions > 1 ? " in each partition" : ""}` : "no limit"],
    ["Waits for consumers", isOn("retainForCursors") ? "yes" : "no"],
    ["Compaction", isOn("compact") ? `after ${time(config.compactAfterMs)}; tombstones stay for ${time(config.tombstoneRetentionMs)}` : "off"],
    ["Index", isOn("index") ? "on" : "off"],
    ["Writes", closed ? "closed for good" : isOn("readOnly") ? "refused: read-only" : `up to ${bytes(config.maxRecordBytes ?? 0)} a record`],
    ["Kafka’s batches", isOn("keepBatches") && "kept as they were sent"], ["Expires", timeText(config.expiresUnixNano)],
    ["Expires when idle for", config.expireIdleMs > 0 && time(config.expireIdleMs)],
    ...Object.entries(config).filter(([name]) => !WORDED.includes(name)).map(plainRow),
    ["Labels", Object.entries(config.labels ?? {}).map((pair) => pair.join("=")).join("\n")],
  ]);
  settle($("settings-facts"));
}

export async function contents(name, signal) {
  const { logs: [log] } = await json("/v1/logs", { prefix: name, partitions: "all", limit: 1 }, signal);
  if (log?.name !== name) throw Object.assign(refusal(`there is no log “${name}” that you may describe`), { status: 404 });
  return log;
}

const partitionRow = (log) => [
  { text: log.name, link: { log: log.name } }, range(log.startOffset, log.endOffset), number(log.records), bytes(log.bytes), ago(log.lastTimestamp),
];

export function openTopic(name, signal) {
  const show = command("log show", [name]);
  showTitle(name, "topic");
  poll({ get: (signal) => contents(name, signal), signal }, showContents, (error) => settle($("topic-facts"), error, show));
  poll({ get: (signal) => call("Logs/DescribeLog", { name }, signal), signal }, showSettings, (error) => settle($("settings-facts"), error, show));
  watchConsumers({ signal, query: { topic: name } });
  pagedTable("partitions", { route: "logs", query: { prefix: `${name}@` }, signal, command: show }, (logs) => logs.map(partitionRow));
}
