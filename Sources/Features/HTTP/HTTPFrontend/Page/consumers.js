// The list of groups and cursors, with those in trouble first.
import { command } from "./command.js";
import { pagedTable } from "./lists.js";
import { ago, number, plural, topicOf } from "./view.js";

/** A Kafka group's lag leaves out old records of the partitions in which it has no offset. */
export const unread = (consumer) => consumer.unread ?? consumer.lag;

export function state(consumer) {
  const { lost, memberCount, paused, failing, blockedSlots, isolatedSlots, deadLettersWaiting, redriving } = consumer;
  const { partitionCount, committedPartitions, partitionsWithoutOffset } = consumer;
  const hasWork = unread(consumer) || redriving;
  const faults = [
    paused && "paused", failing && "backing off", blockedSlots && `${plural(blockedSlots, "slot")} blocked`,
    isolatedSlots && `${plural(isolatedSlots, "slot")} isolated`, deadLettersWaiting && `${plural(deadLettersWaiting, "dead letter")} waiting`,
    hasWork && memberCount === 0 && "no members", lost && `${plural(lost, "record")} lost`,
  ].filter(Boolean);
  const text = [
    ...(faults.length ? faults : [hasWork ? "behind" : "up to date", memberCount && plural(memberCount, "member")]), redriving && "redriving",
    committedPartitions < partitionCount && `only in ${number(committedPartitions)} of ${plural(partitionCount, "partition")}`,
    partitionsWithoutOffset && `no offset in ${plural(partitionsWithoutOffset, "partition")}`,
  ].filter(Boolean).join(", ");
  return { text, title: text, kind: faults.length ? "bad" : hasWork ? "" : "good" };
}

/** A group's source names a topic twice: as partition 0, and as the others. */
export function reads({ logs }) {
  const text = logs.filter((log) => !log.endsWith("@*") || !logs.includes(log.slice(0, -2))).join(", ");
  return { text, title: text, link: /^[^*,]+$/.test(text) && { topic: topicOf(text) } };
}

export function deadLetters({ deadLetters: count, deadLetterLog }) {
  if (!count || !deadLetterLog) return count === undefined ? "" : number(count);
  return { text: number(count), title: `in the log ${deadLetterLog}`, link: { log: deadLetterLog } };
}

function row(consumer) {
  const { name, kind, logs } = consumer;
  return [
    { text: name, title: name, link: kind === "group" ? { group: name } : { cursor: name, topic: logs[0] } }, consumer.kafkaState ? "Kafka group" : kind,
    reads(consumer), number(unread(consumer)), ago(consumer.updated), state(consumer), deadLetters(consumer),
  ];
}

function remark({ total, groupsHidden }) {
  if (groupsHidden) return '; groups are hidden: you need the action "group"';
  return total > 1 ? ", those in trouble first" : "";
}

export function watchConsumers(options) {
  pagedTable("consumers", { ...options, command: command("group list") }, (consumers) => consumers.map(row), remark);
}
