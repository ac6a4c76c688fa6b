// Which consumer is stuck, and on what: groups and cursors by lag, and the records at which they wait.
import { pagedTable } from "./lists.js";
import { openRecord, preview } from "./record.js";
import { openLog } from "./records.js";
import { ask, stream } from "./server.js";
import { $, ago, describe, fill, number, plural, put } from "./view.js";

/** So many of the records that block a group are read at once; the others when they are opened. */
const PREVIEWS = 20;
const PREVIEW_BYTES = 200;
let opening = new AbortController();

function state({ lag, lost, memberCount, paused, failing, blockedSlots, isolatedSlots, deadLettersWaiting, redriving, partitionCount, committedPartitions }) {
  const hasWork = lag || redriving;
  const faults = [
    paused && "paused", failing && "backing off", blockedSlots && `${plural(blockedSlots, "slot")} blocked`,
    isolatedSlots && `${plural(isolatedSlots, "slot")} isolated`, deadLettersWaiting && `${plural(deadLettersWaiting, "dead letter")} waiting`,
    hasWork && memberCount === 0 && "no members", lost && `${plural(lost, "record")} lost`,
  ].filter(Boolean);
  const text = [
    ...(faults.length ? faults : [hasWork ? "behind" : "up to date", memberCount && plural(memberCount, "member")]), redriving && "redriving",
    committedPartitions < partitionCount && `only in ${number(committedPartitions)} of ${plural(partitionCount, "partition")}`,
  ].filter(Boolean).join(", ");
  return { text, title: text, kind: faults.length ? "bad" : hasWork ? "" : "good" };
}

/** A group's source names a topic twice: as partition 0, and as the others. */
const reads = ({ logs }) => logs.filter((log) => !log.endsWith("@*") || !logs.includes(log.slice(0, -2))).join(", ");

function deadLetters({ deadLetters: count, deadLetterLog }) {
  if (!count || !deadLetterLog) return count === undefined ? "" : number(count);
  const action = () => {
    $("consumer").close();
    openLog(deadLetterLog);
  };
  return { text: number(count), title: `in the log ${deadLetterLog}`, action };
}

function facts(consumer) {
  const share = consumer.kafkaState ? "partition" : "slot";
  const members = consumer.members?.map((member) => `${member.name || member.id} (${member.subject}): ${plural(member.slots, share)}`);
  return [
    ["State", state(consumer)], ["Why", consumer.notes?.join("\n")],
    ["Reads", reads(consumer)], ["Lag", plural(consumer.lag, "record")], ["Last commit", ago(consumer.updated)],
    ["Oldest waiting record", ago(consumer.oldestWaiting)], ["Members", members?.join("\n")], ["Dead letters", deadLetters(consumer)],
    ["To handle them again", consumer.deadLettersWaiting && `distlog-client group redrive --all ${consumer.name.replace(/^-/, "-- -")}`],
    ["State in Kafka", consumer.kafkaState],
    ["Dead-letter log", members && !consumer.kafkaState && (consumer.deadLetterLog || "none: a failing record is retried until it succeeds or is skipped")],
  ].filter(([, text]) => text);
}

/** Reads the record of a row, and shows its start there, or why it cannot be read. */
async function readInto(row, { log, offset, slot }, signal) {
  const [label, , , cell] = $("waiting").tBodies[0].rows[row].cells;
  const read = (from) => ask(`${stream(log)}?view=records&encoding=base64&limit=1&offset=${from}`, { signal });
  try {
    // A slot waits at one record. A cursor waits at the next one that is left.
    const response = await read(offset).catch((error) => (slot === undefined && error.reason === "OFFSET_TRUNCATED" ? read(-1) : Promise.reject(error)));
    const [record] = await response.json();
    if (!record || (slot !== undefined && record.offset !== offset)) throw new Error("the log has no such record");
    label.firstElementChild.textContent = `${log}, offset ${record.offset}`;
    put(cell, [record.key, record].filter(Boolean).map((field) => preview(field, "text", PREVIEW_BYTES)).join("\n"));
    return record;
  } catch (error) {
    put(cell, { text: error.message, kind: "bad" });
  }
}

/** Why a slot waits at its record, and who has it. */
function slotText({ slot, attempts, rejected, suspect, retryAt, member }) {
  if (slot === undefined) return "";
  const causes = [
    attempts && `after ${plural(attempts, "attempt")}`, rejected && "never to be retried", suspect && "may have killed its worker",
    retryAt && `put off until ${retryAt.slice(0, 19).replace("T", " ")} UTC`,
  ];
  return `${[slot, ...causes.filter(Boolean)].join(", ")}\n${member}`;
}

async function showWaiting(consumer, signal) {
  const next = consumer.lag && consumer.nextOffset !== undefined ? [{ log: consumer.logs[0], offset: consumer.nextOffset + consumer.lost }] : [];
  const behind = consumer.partitions?.filter(({ lag }) => lag).sort((one, other) => other.lag - one.lag).slice(0, PREVIEWS)
    .map(({ log, endOffset, lag, nextOffset = endOffset - lag, lost = 0 }) => ({ log, offset: nextOffset + lost }));
  const places = consumer.blocked?.length ? consumer.blocked : behind ?? next;
  fill($("waiting"), places.map((place, row) => {
    const action = () => readInto(row, place, signal).then((record) => record && openRecord(place.log, record));
    return [
      place.log ? { text: `${place.log}, offset ${place.offset}`, action } : "unknown",
      slotText(place), { text: place.error ?? "", kind: "bad" }, "",
    ];
  }));
  for (const [row, place] of places.slice(0, PREVIEWS).entries()) {
    if (place.log && !signal.aborted) await readInto(row, place, signal);
  }
}

async function details(listed, signal) {
  const [name, get] = [encodeURIComponent(listed.name), async (path) => (await ask(path, { signal })).json()];
  if (listed.kind === "group") return get(`/v1/group?name=${name}`);
  if (!listed.partitionCount) return listed;
  const { partitions } = await get(`/v1/cursors/${encodeURIComponent(listed.logs[0])}/${name}?partitions=all`);
  return { ...listed, partitions: partitions.map((cursor, index) => ({ ...cursor, log: `${listed.logs[0]}@${index}` })) };
}

async function openConsumer(listed) {
  opening.abort();
  const { signal } = (opening = new AbortController());
  put($("consumer-title"), `${listed.kind === "group" ? "Group" : "Cursor"} ${listed.name}`);
  describe($("consumer-facts"), facts(listed));
  fill($("waiting"), []);
  $("consumer").showModal();
  try {
    const consumer = await details(listed, signal);
    describe($("consumer-facts"), facts(consumer));
    await showWaiting(consumer, signal);
  } catch (error) {
    if (!signal.aborted) describe($("consumer-facts"), [["Not shown", { text: error.message, kind: "bad" }]]);
  }
}

function remark({ total, groupsHidden }) {
  if (groupsHidden) return '; groups are hidden: you need the action "group"';
  return total ? ": those in trouble first, then by lag" : "";
}

export function watchConsumers() {
  pagedTable("consumers", {}, (consumers) => consumers.map((consumer) => [
    { text: consumer.name, title: consumer.name, action: () => openConsumer(consumer) }, consumer.kafkaState ? "Kafka group" : consumer.kind,
    { text: reads(consumer), title: reads(consumer) }, number(consumer.lag), ago(consumer.updated), state(consumer), deadLetters(consumer),
  ]), remark);
}
