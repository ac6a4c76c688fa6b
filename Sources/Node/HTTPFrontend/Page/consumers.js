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

function state({ lag, lost, blockedSlots, memberCount }) {
  const faults = [
    blockedSlots && `${plural(blockedSlots, "slot")} blocked`, lag && memberCount === 0 && "no members", lost && `${plural(lost, "record")} lost`,
  ].filter(Boolean).join(", ");
  if (faults) return { text: faults, title: faults, kind: "bad" };
  return { text: (lag ? "behind" : "up to date") + (memberCount ? `, ${plural(memberCount, "member")}` : ""), kind: lag ? "" : "good" };
}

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
    ["State", state(consumer)], ["Reads", consumer.logs.join(", ")], ["Lag", plural(consumer.lag, "record")], ["Last commit", ago(consumer.updated)],
    ["Oldest waiting record", ago(consumer.oldestWaiting)], ["Members", members?.join("\n")], ["Dead letters", deadLetters(consumer)],
    ["State in Kafka", consumer.kafkaState],
    ["Dead-letter log", members && !consumer.kafkaState && (consumer.deadLetterLog || "none: a failing record is retried until it succeeds or is skipped")],
  ].filter(([, text]) => text);
}

/** Reads the record of a row, and shows its start there, or why it cannot be read. */
async function readInto(row, { log, offset }, signal) {
  const cell = $("waiting").tBodies[0].rows[row].cells[3];
  try {
    const [record] = await (await ask(`${stream(log)}?view=records&encoding=base64&limit=1&offset=${offset}`, { signal })).json();
    if (!record) throw new Error("the log has no such record");
    put(cell, [record.key, record].filter(Boolean).map((field) => preview(field, "text", PREVIEW_BYTES)).join("\n"));
    return record;
  } catch (error) {
    put(cell, { text: error.message, kind: "bad" });
  }
}

async function showWaiting(consumer, signal) {
  const next = consumer.lag && consumer.nextOffset !== undefined ? [{ log: consumer.logs[0], offset: consumer.nextOffset + consumer.lost }] : [];
  const behind = consumer.partitions?.filter(({ lag }) => lag).sort((one, other) => other.lag - one.lag).slice(0, PREVIEWS)
    .map(({ log, endOffset, lag }) => ({ log, offset: endOffset - lag }));
  const places = consumer.blocked?.length ? consumer.blocked : behind ?? next;
  fill($("waiting"), places.map((place, row) => {
    const action = () => readInto(row, place, signal).then((record) => record && openRecord(place.log, record));
    return [
      place.log ? { text: `${place.log}, offset ${place.offset}`, action } : "unknown",
      place.attempts ? `${place.slot}, after ${plural(place.attempts, "attempt")}\n${place.member}` : "", { text: place.error ?? "", kind: "bad" }, "",
    ];
  }));
  for (const [row, place] of places.slice(0, PREVIEWS).entries()) {
    if (place.log && !signal.aborted) await readInto(row, place, signal);
  }
}

async function openConsumer(listed) {
  opening.abort();
  const { signal } = (opening = new AbortController());
  put($("consumer-title"), `${listed.kind === "group" ? "Group" : "Cursor"} ${listed.name}`);
  describe($("consumer-facts"), facts(listed));
  fill($("waiting"), []);
  $("consumer").showModal();
  try {
    const consumer = listed.kind === "group" ? await (await ask(`/v1/group?name=${encodeURIComponent(listed.name)}`, { signal })).json() : listed;
    describe($("consumer-facts"), facts(consumer));
    await showWaiting(consumer, signal);
  } catch (error) {
    if (!signal.aborted) describe($("consumer-facts"), [["Not shown", { text: error.message, kind: "bad" }]]);
  }
}

function remark({ total, groupsHidden }) {
  if (groupsHidden) return '; groups are hidden: you need the action "group"';
  return total ? ": blocked ones first, then by lag" : "";
}

export function watchConsumers() {
  pagedTable("consumers", {}, (consumers) => consumers.map((consumer) => [
    { text: consumer.name, title: consumer.name, action: () => openConsumer(consumer) }, consumer.kafkaState ? "Kafka group" : consumer.kind,
    { text: consumer.logs.join(", "), title: consumer.logs.join(", ") }, number(consumer.lag), ago(consumer.updated), state(consumer), deadLetters(consumer),
  ]), remark);
}
