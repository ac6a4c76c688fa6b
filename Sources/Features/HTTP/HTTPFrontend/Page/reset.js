// Moves a group or a cursor, to repeat or skip records.
import { act } from "./action.js";
import { command } from "./command.js";
import { onSource } from "./group-actions.js";
import { call, refusal } from "./server.js";
import { timeOf } from "./sources.js";
import { number, plural, topicOf } from "./view.js";

const fields = (hasOffsets) => [
  { name: "to", label: "Go on at", choices: [["earliest", "the oldest record"], ["latest", "the end"], ["time", "a time"], ...(hasOffsets ? [["offset", "an offset"]] : [])] },
  { name: "time", label: "Time in UTC", placeholder: "2030-01-31 12:00", when: ({ to }) => to === "time" },
  { name: "offset", label: "Offset", inputMode: "numeric", when: ({ to }) => to === "offset" },
];

/** The chosen place, for the command line and as a GroupStart. */
function target({ to, time, offset }) {
  if (to === "time") {
    const text = timeOf(time.trim(), "enter a time");
    return [`@${text}`, { start: "START_TIMESTAMP", timestampUnixNano: String(BigInt(Date.parse(text)) * 1000000n) }];
  }
  if (to !== "offset") return [to, { start: to === "earliest" ? "START_EARLIEST" : "START_NEXT" }];
  if (!/^\d{1,15}$/.test(offset.trim())) throw refusal("enter an offset, such as 5000");
  return [+offset, { offset: +offset }];
}

/** The offset of a start in one log, and how many records follow. That is an estimate if the log has gaps. */
async function locate(log, { start, offset, timestampUnixNano }) {
  const info = await call("Logs/DescribeLog", { name: log });
  const [first, end, stable, removed] = [info.startOffset, info.endOffset, info.stableOffset, info.removedRecords].map((text) => +text || 0);
  if (offset > end || (offset && offset < first)) throw refusal(`the offset must be from ${first} to ${end}`);
  const found = timestampUnixNano ? +(await call("Logs/FindOffset", { log, timestampUnixNano })).offset : start === "START_NEXT" ? stable : offset;
  const next = found || first;
  return { next, unread: Math.min(end - next, end - first - removed), isEstimate: removed > 0 && next > first && next < end };
}

function effect(name, before, after, isEstimate) {
  const change = `${after < before ? "skip" : "repeat"} ${isEstimate ? "about " : ""}${plural(Math.abs(after - before), "record")}`;
  return `${name} will ${change}: ${number(before)} unread now, ${number(after)} afterwards.`;
}

async function previewReset(group, start) {
  const { resetPreview, lag = 0, redriving, deadLettersWaiting } = await call("Groups/DescribeGroup", { group, previewReset: start });
  const { skipped = 0, repeated = 0, skippedBlockers, estimated } = resetPreview;
  const records = (count) => `${estimated ? "about " : ""}${plural(+count, "record")}`;
  const lines = [
    `${group} will skip ${records(skipped)} and repeat ${records(repeated)}. Its lag is ${number(+lag)} now.`,
    skippedBlockers && `It will never handle ${plural(skippedBlockers, "record")} at which a slot is blocked.`,
    redriving && "It still gets its redriven records, each once.",
    deadLettersWaiting && start.start !== "START_NEXT" && "Dead letters whose records come again stop waiting.",
  ];
  return { text: lines.filter(Boolean).join("\n"), isLoss: true };
}

export function resetGroup({ name: group, logs, nextOffset }) {
  act({
    title: `Reset ${group}`, verb: "Reset", needs: onSource(logs), fields: fields(nextOffset !== undefined),
    about: "Running members go on at the new position. Repeated records produce their outputs again.",
    plan(values) {
      const [to, start] = target(values);
      return {
        command: command("group reset", [group], { to }), preview: () => previewReset(group, start),
        run: () => call("Groups/ResetGroup", { group, start }).then(({ lag = 0 }) => `${group} is reset, and has ${plural(+lag, "record")} to read.`),
      };
    },
  });
}

async function previewMove(name, log, start) {
  const { partitionCursors } = await call("Cursors/GetCursor", { log: topicOf(log), name, wholeTopic: true });
  const { next, unread, isEstimate } = await locate(log, start);
  const { lag = 0, revision = 0 } = partitionCursors[log.split("@")[1] ?? 0];
  return { text: effect(name, +lag, unread, isEstimate), isLoss: true, next, revision };
}

export function moveCursor(name, log) {
  act({
    title: `Move ${name} in ${log}`, verb: "Move", needs: [["cursor", topicOf(log)]], fields: fields(true),
    about: "Stop the consumer first: it fails when it notices that its cursor was moved.",
    plan(values) {
      const [to, start] = target(values);
      return {
        command: command("cursor set", [name], { log, to: to || "earliest" }), preview: () => previewMove(name, log, start),
        run: ({ next, revision }) => call("Cursors/CommitCursor", { log, name, nextOffset: next, expectedRevision: revision, allowRewind: true })
          .then(() => `${name} is at offset ${next} of ${log}.`),
      };
    },
  });
}
