// A topic's retention: its fields, and the change with its preview.
import { act } from "./action.js";
import { command } from "./command.js";
import { ask, call, inTurns, refusal, stream } from "./server.js";
import { SIZE_UNITS, TIME_UNITS, exact, number, plural, sum } from "./view.js";

const LIMITS = [
  { name: "retentionMs", flag: "retention-age", label: "Maximum age", units: TIME_UNITS, example: "7d, 12h or 30m" },
  { name: "retentionBytes", flag: "retention-bytes", label: "Maximum size", units: SIZE_UNITS, example: "10GiB or 500MiB" },
  { name: "retentionRecords", flag: "retention-records", label: "Maximum records", units: { "": 1 }, example: "100000" },
];

export const retentionFields = (placeholder) => [
  ...LIMITS.map(({ name, label, example }) => ({ name, label, placeholder, hint: `such as ${example}, or none` })),
  { name: "retainForCursors", label: "Wait for consumers", choices: [["", placeholder], ["on", "yes: keep unread records"], ["off", "no"]] },
];

/** The fields that are filled in, as a LogConfig and as flags. */
export function readRetention(values) {
  const waits = values.retainForCursors;
  const [config, flags] = [waits ? { retainForCursors: `TOGGLE_${waits.toUpperCase()}` } : {}, { "retain-for-cursors": waits }];
  for (const { name, flag, label, units, example } of LIMITS) {
    const text = values[name].trim();
    if (!text) continue;
    const [, count, unit] = text.match(/^(\d+) ?([a-z]*)$/i) ?? [];
    const amount = text === "none" ? -1 : count * units[unit];
    if (!amount || !Number.isSafeInteger(amount)) throw refusal(`“${label}” must be none, or a whole amount above 0 such as ${example}`);
    [config[name], flags[flag]] = [amount, amount < 0 ? "none" : exact(amount, units)];
  }
  return { config, flags };
}

async function previewLoss(topic, preview) {
  const describe = (name) => call("Logs/DescribeLog", { name, preview });
  // This returns when the server has all acknowledged records. DescribeLog explains a refusal.
  await ask(stream(topic), { method: "HEAD" }).catch((error) => error.isRefusal || Promise.reject(error));
  const first = await describe(topic);
  const others = Array.from({ length: (first.config.partitions ?? 1) - 1 }, (_, index) => `${topic}@${index + 1}`);
  const all = [first, ...(await inTurns(others, describe))];
  const total = (field) => sum(all, (log) => +log[field] || 0);
  const lost = total("previewStartOffset") - total("startOffset") - total("removedBeforePreview") + total("previewRemovedRecords");
  const held = plural(total("endOffset") - total("startOffset") - total("removedRecords"), "record");
  const isPartial = all.some((log) => log.previewIsPartial);
  const isLoss = lost > 0 || isPartial;
  const text = isLoss ? `This permanently deletes ${isPartial ? "at least " : ""}${number(lost)} of ${held} from ${topic}, on every server.` : "This deletes no records now.";
  return { text, isLoss, instanceId: first.instanceId };
}

export function changeRetention(name) {
  act({
    title: `Retention of ${name}`, verb: "Change retention", needs: [["configure", name]], fields: retentionFields("unchanged"),
    about: "Each limit applies to each partition. The oldest records past any limit are deleted.",
    plan(values) {
      const { config, flags } = readRetention(values);
      if (!Object.keys(config).length) throw refusal("enter a setting to change");
      async function run({ instanceId, isLoss }) {
        const now = await previewLoss(name, config);
        if (now.isLoss && !isLoss) throw refusal("the topic has changed since the preview, and this would now delete records; preview it again");
        if (now.instanceId !== instanceId) throw refusal(`${name} was deleted and created again after the preview`);
        await call("Logs/UpdateLog", { name, config });
        return `The retention of ${name} is changed.`;
      }
      return { command: command("log set", [name], flags), preview: () => previewLoss(name, config), run };
    },
  });
}
