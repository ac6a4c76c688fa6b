// The view of one consumer: a group or a cursor.
import { command } from "./command.js";
import { reads, state, unread } from "./consumers.js";
import { redrive, setPaused } from "./group-actions.js";
import { localTable } from "./lists.js";
import { moveCursor, resetGroup } from "./reset.js";
import { json, poll } from "./server.js";
import { $, ago, facts, fill, number, plural, putAll, settle } from "./view.js";
import { waitingTable } from "./waiting.js";

const NEXT_RECORDS = 5;

function letters({ deadLetters, deadLettersWaiting, deadLetterLog: log }) {
  if (!log) return "no log for them: a failing record is retried until it succeeds or is skipped";
  if (!deadLetters) return { text: `none in ${log}`, link: { log } };
  return { text: `${number(deadLettersWaiting)} waiting, of ${number(deadLetters)} in ${log}`, link: { log } };
}

function showFacts(consumer) {
  const { kind, kafkaState, lag } = consumer;
  const older = unread(consumer) - lag;
  facts($("consumer-facts"), [
    ["State", state(consumer)], ["Why", consumer.notes?.join("\n")], ["Reads", reads(consumer)], ["Only with a tag of", consumer.tagFilter?.join(", ")],
    ["Unread", plural(unread(consumer), "record")],
    ["Lag in metrics", consumer.partitionsWithoutOffset && older > 0
      && `${number(lag)}. The other ${number(older)} are in partitions without an offset, where a consumer with auto.offset.reset=latest skips them.`],
    ["Last commit", ago(consumer.updated) || "never"], ["Oldest waiting record", ago(consumer.oldestWaiting)],
    ["Dead letters", kind === "group" && !kafkaState && letters(consumer)],
    ["State in Kafka", kafkaState], ["To move its offsets", kafkaState && "stop its members, and use a Kafka client, such as kafka-consumer-groups --reset-offsets"],
  ]);
  settle($("consumer-facts"));
}

function lagRow({ log, nextOffset, endOffset, unread, member = "", move }) {
  return [
    { text: log, link: { log } }, nextOffset === undefined ? "none" : number(nextOffset), endOffset === undefined ? "" : number(endOffset),
    number(unread), { text: member, title: member }, move ? { text: "Move", kind: "act", action: move } : "",
  ];
}

/** The next record in the partitions that are furthest behind. */
const nextRecords = (partitions) => partitions.filter(({ unread }) => unread).sort((one, other) => other.unread - one.unread)
  .slice(0, NEXT_RECORDS).map(({ log, nextOffset = 0, lost = 0 }) => ({ log, offset: nextOffset + lost }));

function actions(group) {
  const { name, paused, deadLettersWaiting } = group;
  return [
    { text: paused ? "Resume" : "Pause", action: () => setPaused(group, !paused) }, { text: "Reset", action: () => resetGroup(group) },
    deadLettersWaiting && { text: "Discard", action: () => redrive(name, { discard: true }) },
    deadLettersWaiting && { text: "Redrive", kind: "primary", action: () => redrive(name) },
  ].filter(Boolean);
}

export function openGroup(name, signal) {
  const [showWaiting, showLags] = [waitingTable(name, signal), localTable("lags", lagRow)];
  poll({ get: (signal) => json("/v1/group", { name }, signal), signal }, (group) => {
    const inKafka = new Map(group.partitions?.map((partition) => [partition.log, partition]));
    const partitions = group.unreadByPartition.map((each) => ({ ...inKafka.get(each.log.replace(/@0$/, "")), ...each }));
    // A position in several logs is no offset.
    const own = group.nextOffset === undefined ? [] : [{ ...group, log: group.logs[0], unread: group.lag > group.redriving }];
    showFacts(group);
    putAll($("actions"), group.kafkaState ? [] : actions(group));
    showWaiting(group.blocked.length ? group.blocked : nextRecords(group.kafkaState ? partitions : own));
    fill($("members"), group.members.map((member) => [member.name || member.id, member.subject, number(member.slots)]));
    $("lags").className = group.kafkaState ? "of-kafka" : "of-group";
    showLags(partitions, group.redriving ? `; besides, ${plural(group.redriving, "redriven letter")}` : "");
  }, (error) => {
    if (error.isRefusal) putAll($("actions"), []);
    settle($("consumer-facts"), error, command("group show", [name]));
  });
}

export function openCursor(name, topic, signal) {
  const [showWaiting, showLags] = [waitingTable(name, signal), localTable("lags", lagRow)];
  $("lags").className = "of-cursor";
  poll({ get: () => `/v1/cursors/${encodeURIComponent(topic)}/${encodeURIComponent(name)}?partitions=all`, signal }, (cursor) => {
    const partitions = cursor.partitions.map(({ revision, nextOffset, lag, lost }, index, all) => {
      const log = all.length > 1 ? `${topic}@${index}` : topic;
      const move = !name.startsWith("kafka:") && (() => moveCursor(name, log));
      return { log, nextOffset: revision ? nextOffset : undefined, unread: lag, lost, move };
    });
    const committedPartitions = cursor.partitions.filter(({ revision }) => revision).length;
    showFacts({ ...cursor, logs: [topic], partitionCount: partitions.length, committedPartitions });
    showWaiting(nextRecords(partitions));
    showLags(partitions);
  }, (error) => settle($("consumer-facts"), error, command("cursor show", [name], { log: topic, "all-partitions": true })));
}
