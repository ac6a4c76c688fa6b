// Dead letters among the records: whether each still waits, and its buttons.
import { redrive } from "./group-actions.js";
import { preview } from "./record.js";
import { inTurns, json, poll } from "./server.js";

const WAITING = "waiting";
/** By group and log: the offsets that were asked for, and the server's answer. */
let known = new Map();

/** Any producer can write this header, so only the server knows what is a letter. */
function groupOf({ headers }) {
  const header = headers?.findLast(({ name }) => name === "distlog-group");
  const group = header ? preview(header) : "";
  return /^[\w.-]+$/.test(group) ? group : "";
}

/** Empty if the record is no letter, or the viewer may not see its group. */
export function letterState(log, record) {
  const has = ({ from, to }) => from <= record.offset && record.offset < to;
  const answer = known.get(`${groupOf(record)} ${log}`);
  if (!answer?.waiting || !has(answer)) return "";
  return answer.waiting.some(has) ? WAITING : answer.redriving.some(has) ? "redriven" : "not waiting";
}

/** Keeps asking about the [log, record] pairs that `shown` returns. */
export function watchLetters(shown, onAnswer, signal) {
  const letters = () => shown().filter(([, record]) => groupOf(record));
  async function get(signal) {
    const wanted = new Map();
    for (const [log, record] of letters()) {
      const [group, { offset }] = [groupOf(record), record];
      const { from = offset, to = 0 } = wanted.get(`${group} ${log}`) ?? {};
      wanted.set(`${group} ${log}`, { group, log, from: Math.min(from, offset), to: Math.max(to, offset + 1) });
    }
    const answer = (query) => json("/v1/letters", query, signal).catch(() => ({}));
    return new Map(await inTurns([...wanted], async ([key, query]) => [key, { ...query, ...(await answer(query)) }]));
  }
  known = new Map();
  poll({ get, signal }, (answers) => {
    const hasChanged = JSON.stringify([...answers]) !== JSON.stringify([...known]);
    known = answers;
    if (hasChanged) onAnswer();
  }, () => {});
}

/** The buttons of a record that may be a waiting letter. */
export function letterActions(log, record) {
  const [group, { offset }] = [groupOf(record), record];
  if (!group || ![WAITING, ""].includes(letterState(log, record))) return [];
  return [
    { text: "Discard", action: () => redrive(group, { log, offset, discard: true }) },
    { text: "Redrive", kind: "primary", action: () => redrive(group, { log, offset }) },
  ];
}
