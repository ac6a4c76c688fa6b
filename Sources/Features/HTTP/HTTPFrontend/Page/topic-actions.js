// Create a topic, write and erase records, and abort a transaction.
import { act } from "./action.js";
import { command } from "./command.js";
import { readRetention, retentionFields } from "./retention.js";
import { ask, base64, call, refusal, stream, wholeList } from "./server.js";
import { number, plural, range, timeText, topicOf } from "./view.js";

/** Younger transactions are not shown: a healthy producer nearly always has one open. */
const HELD_MS = 2000;
const SHOWN_ERASURES = 3;

export function createTopic() {
  act({
    title: "Create a topic", verb: "Create", about: "Partitions divide work among Kafka’s consumers. Other groups need only one.",
    fields: [
      { name: "name", label: "Name" }, { name: "partitions", label: "Partitions", value: "1", inputMode: "numeric" }, ...retentionFields("the servers’ default"),
      { name: "compact", label: "Compaction", choices: [["", "off"], ["on", "keep the latest of each key"]] },
    ],
    plan(values) {
      const [name, partitions, compact] = [values.name.trim(), +values.partitions, values.compact];
      if (!/^[\w.-]{1,249}$/.test(name)) throw refusal("a name has 1 to 249 characters of A-Z a-z 0-9 . _ -");
      if (!Number.isInteger(partitions) || partitions < 1 || partitions > 1000) throw refusal("a topic has 1 to 1,000 partitions");
      const { config, flags } = readRetention(values);
      return {
        command: command("log create", [name], { partitions, ...flags, compact }), opens: { topic: name },
        run: () => call("Logs/CreateLog", { name, config: { ...config, partitions, compact: compact ? "TOGGLE_ON" : null } }).then(() => `${name} is created.`),
      };
    },
  });
}

export function header(line) {
  const [, name, value] = line.match(/^([^=]+)=(.*)$/s) ?? [];
  if (!name) throw refusal("write each header as name=value, one a line");
  return [name, value];
}

function planWrite(log, isJSON, { key, value, headers, partitioner }) {
  const lines = headers.split("\n").filter(Boolean);
  const record = { key: base64(key), value: base64(value), headers: lines.map(header).map(([name, text]) => ({ name, value: base64(text) })) };
  try {
    if (isJSON) JSON.parse(value);
  } catch {
    throw refusal("this log has the type application/json, and the value is not JSON");
  }
  async function run() {
    const { offset = 0, recordPartitions } = await call("Log/Produce", { log, record, partitioner: partitioner && `PARTITIONER_${partitioner.toUpperCase()}` });
    return `Written at offset ${offset} of ${log}${recordPartitions ? `@${recordPartitions[0]}` : ""}.`;
  }
  return { command: command("produce", [value], { log, partitioner, "record-key": key, header: lines }), run };
}

export async function writeRecord(log, isQueue) {
  // If the viewer may only write, the partitions are unknown. A partitioner suits any number of them.
  const head = await ask(stream(log), { method: "HEAD", signal: AbortSignal.timeout(10000) }).then(({ headers }) => headers, () => null);
  const isTopic = !log.includes("@") && (!head || head.get("distlog-partitions") > 1);
  const choices = [["murmur2", "murmur2: Java, kafka-python"], ["crc32", "crc32: librdkafka, kcat"]];
  const about = isQueue ? "One worker gets this record as a job. It may have the headers distlog-id, and distlog-delay (such as 10m) or distlog-at."
    : "All consumers get this record, and it cannot be taken back.";
  act({
    title: `Write to ${log}`, verb: "Write", about, needs: [["produce", topicOf(log)]],
    fields: [
      { name: "key", label: "Key" }, ...(isTopic ? [{ name: "partitioner", label: "Partitioner of the other producers", choices }] : []),
      { name: "value", label: "Value", rows: 5 }, { name: "headers", label: "Headers", rows: 2, placeholder: "name=value" },
    ],
    plan: (values) => planWrite(log, /^application\/json\b(?!-)/.test(head?.get("content-type")), values),
  });
}

function describeErasure({ id, records = 0, deadlineUnixNano, isSweeping, pending = [] }) {
  const places = isSweeping ? pending.map(({ server, detail }) => `${server ?? "the bucket"}: ${detail}`).join("; ") : "waits for the sweep";
  return `Erasure ${id} is open: ${plural(+records, "record")}, due by ${timeText(deadlineUnixNano)} (${places}).`;
}

function planErasure(log, { by, term, sweep }) {
  if (!term) throw refusal(`enter a ${by}`);
  const request = { log, [`${by}s`]: [base64(term)], now: !!sweep };
  async function preview() {
    const { records = 0, logs = [], advice } = await call("Logs/Erase", { ...request, dryRun: true });
    const places = logs.some(({ name }) => topicOf(name) !== log) ? ` of ${logs.map(({ name }) => name).join(", ")}` : "";
    const text = +records || advice ? `This erases ${plural(+records, "record")}${places} for good` : `No record has this ${by}. Check its spelling`;
    return { text: `${text}${advice ? `, but ${advice.join("; and ")}` : ""}.`, isLoss: true };
  }
  async function run() {
    const { records = 0, erasure, advice, unconfirmed } = await call("Logs/Erase", { ...request, allowIncomplete: true });
    const sweep = `Erasure ${erasure.id} removes the bytes by ${timeText(erasure.deadlineUnixNano)}${erasure.remains && !advice ? `, but ${erasure.remains}` : ""}.`;
    const done = `${plural(+records, "record")} erased. ${sweep}`;
    if (advice) throw Object.assign(refusal(`erasure ${erasure.id} has done what it can, but ${advice.join("; and ")}`), { done });
    if (unconfirmed) throw Object.assign(refusal(`${unconfirmed.join(", ")} may serve them until catching up`), { done });
    return done;
  }
  return { command: command("erase", [log], { [by === "key" ? "record-key" : "tag"]: term, now: !!sweep }), preview, run };
}

export async function eraseRecords(log) {
  const { items, error } = await wholeList("Logs/ListErasures", "erasures", ({ id }) => id, AbortSignal.timeout(10000))
    .catch((error) => ({ items: [], error }));
  const open = items.filter(({ log: name = "*" }) => (name.endsWith("*") ? log.startsWith(name.slice(0, -1)) : topicOf(name) === log));
  const notes = open.slice(0, SHOWN_ERASURES).map(describeErasure);
  if (open.length > SHOWN_ERASURES) notes.push(`“${command("erasure list")}” shows ${number(open.length - SHOWN_ERASURES)} more.`);
  // Silence would say that all earlier erasures are finished.
  if (error) notes.push(`Open erasures are unknown: ${error.message}.`);
  act({
    title: `Erase from ${log}`, verb: "Erase", needs: [["truncate", log]],
    about: ["No reader gets these records or their dead letters again. Earlier backup files keep them.", ...notes].join(" "),
    fields: [
      { name: "by", label: "Records with this", choices: [["key", "key"], ["tag", "tag"]] }, { name: "term", label: "Key or tag" },
      { name: "sweep", label: "Sweep their bytes", choices: [["", "in 7 days"], ["now", "at once"]] },
    ],
    plan: (values) => planErasure(log, values),
  });
}

function abortTransaction({ name, partitionCount, stableOffset, endOffset, openTransaction: { id, openMs, timeoutMs } }) {
  const seconds = (time) => `${number(Math.floor(time / 1000))} s`;
  const held = partitionCount ? `${number(endOffset - stableOffset)} in all partitions` : range(stableOffset, endOffset);
  const current = async () => (await call("Transactions/ListTransactions", { id })).transactions[0];
  async function preview() {
    const { topics = [name], startedUnixNano } = await current();
    return { text: `Aborting removes its records from ${topics.join(", ")}, and fails its commit.`, isLoss: true, startedUnixNano };
  }
  async function run({ startedUnixNano }) {
    if ((await current()).startedUnixNano !== startedUnixNano) throw refusal("that transaction has ended, and its producer has begun another");
    await call("Transactions/AbortTransaction", { id });
    return `The transaction ${id} is aborted.`;
  }
  act({
    title: `Readers of ${name} wait for a transaction`, verb: "Abort it",
    about: `${id} has been open for ${seconds(openMs)}, and has a timeout of ${seconds(timeoutMs)}. Offsets held back: ${held}.`,
    plan: () => ({ command: command("transaction abort", [id]), preview, run }),
  });
}

/** A button for the transaction that a log's readers wait for, or false. */
export const heldBy = (log) => log.openTransaction?.openMs >= HELD_MS && { text: `held by ${log.openTransaction.id}`, action: () => abortTransaction(log) };
