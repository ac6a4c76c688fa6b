// Pause, skip and redrive.
import { act, requireRights } from "./action.js";
import { command } from "./command.js";
import { call, refusal } from "./server.js";
import { plural, topicOf } from "./view.js";

/** The rights on a group's source that each change needs. */
export const onSource = (logs) => [...new Set(logs.map(topicOf))].filter((log) => !log.includes("*")).flatMap((log) => [["consume", log], ["cursor", log]]);

async function describeForChange(group) {
  const info = await call("Groups/DescribeGroup", { group });
  await requireRights(onSource(info.config.logs ?? []));
  return info;
}

export function setPaused({ name: group, logs }, pause) {
  const verb = pause ? "Pause" : "Resume";
  act({
    title: `${verb} ${group}`, verb, needs: onSource(logs),
    about: pause ? "Members finish their running records, and get no more until you resume the group." : "Members get records again, and failed ones are retried at once.",
    plan: () => ({
      command: command(`group ${verb.toLowerCase()}`, [group]),
      run: () => call("Groups/UpdateGroup", { group, pause, resume: !pause }).then(() => `${group} is ${pause ? "paused" : "resumed"}.`),
    }),
  });
}

export function skip(group, { slot, log, offset }, content) {
  const record = `offset ${offset} of ${log}`;
  async function preview() {
    const now = (await describeForChange(group)).slots[slot];
    if (now?.log !== log || +(now.offset ?? 0) !== offset) throw refusal(`${record} no longer blocks the group`);
    return { text: `${group} will never handle ${record}.\n${content}`.trim(), isLoss: true, now };
  }
  // With the positions of the preview, the server refuses to skip any other record.
  const run = ({ now }) => call("Groups/SkipGroupRecord", { group, slot, position: now.state.position, redrivePosition: now.redrivePosition })
    .then(() => `${group} has skipped ${record}.`);
  act({
    title: "Skip a record", verb: "Skip", about: "The record stays in its log, and does not become a dead letter.",
    plan: () => ({ command: command("group skip", [group], { slot }), preview, run }),
  });
}

/** Redrives or discards all waiting letters, or the one at `offset` of `log`. */
export function redrive(group, { discard = false, log, offset } = {}) {
  const [verb, all, offsets] = [discard ? "Discard" : "Redrive", !log, log ? [offset] : []];
  async function preview() {
    const { config, deadLetters, deadLettersWaiting = 0 } = await describeForChange(group);
    // Any producer can write the headers of a dead letter.
    if (log && log.replace(/@0$/, "") !== config.deadLetterLog) throw refusal(`${log} is not the dead-letter log of ${group}`);
    const letters = all ? plural(+deadLettersWaiting, "dead letter") : `the letter at offset ${offset} of ${log}`;
    const condition = all ? "" : ", if it still waits: a letter is redriven or discarded only once";
    return { text: `${group} will ${discard ? "never " : ""}get ${letters} again${condition}.`, isLoss: discard, deadLetters };
  }
  async function run({ deadLetters }) {
    if (discard && all && (await call("Groups/DescribeGroup", { group })).deadLetters !== deadLetters) throw refusal("further letters have come since the preview");
    const { count = 0 } = await call("Groups/RedriveGroup", { group, all, offsets, discard });
    return `${discard ? "Discarded" : "Redriven"}: ${plural(+count, "dead letter")} of ${group}.`;
  }
  act({
    title: `${verb} ${all ? "dead letters" : "a dead letter"}`, verb,
    about: discard ? "A discarded letter stays in its log, but can no longer be redriven." : "Only this group gets a letter, once, after the later records of its key. Repair the handler first.",
    plan: () => ({ command: command("group redrive", [group, ...offsets], { all, discard }), preview, run }),
  });
}
