// Where records come from. A place in one log is an offset; a place in a whole topic is an opaque position.
import { command } from "./command.js";
import { ask, refusal, stream } from "./server.js";
import { number, plural } from "./view.js";

export const PAGE = 100;
const isOffset = (from) => /^[\d,]+$/.test(from);
/** `Date` takes 30 February for a day in March. */
const isDay = (text) => new Date(text).toJSON()?.startsWith(text);
const consume = (name) => command("consume", [], { log: name });

export function timeOf(from, rule = "“From” must be an offset, or a time") {
  const time = new Date(/(Z|[+-]\d\d:\d\d)$/i.test(from) || from.length <= 10 ? from : `${from.replace(" ", "T")}Z`);
  if (!/^\d{4}-/.test(from) || !(time >= 0) || !isDay(from.slice(0, 10))) throw refusal(`${rule} in UTC like 2030-01-31 12:00`);
  return time.toISOString();
}

function oneLog(name, headers) {
  const end = parseInt(headers.get("stream-next-offset"));
  return {
    title: name, kind: "log", end, isIndexed: headers.has("distlog-index"), path: `${stream(name)}?view=records&encoding=base64`,
    newest: `tail=${PAGE}`,
    start: (from) => (isOffset(from) ? `offset=${from.replaceAll(",", "")}` : `time=${timeOf(from)}`),
    after: (record) => record.offset + 1,
    afterEvent: (id) => (/^-?\d/.test(id) ? `${parseInt(id) + 1}~${id.split("~")[1] ?? 0}` : null),
    logOf: () => name,
    label: (record) => String(record.offset),
    extent: (records) => `Offsets ${number(records[0].offset)} to ${number(records.at(-1).offset)}`,
    command: (records) => `${consume(name)} --from ${records[0]?.offset ?? "earliest"}`,
  };
}

function wholeTopic(name, partitions) {
  return {
    title: `${name} (${plural(partitions, "partition")})`, kind: "topic", path: `${stream(name)}?view=records&encoding=base64&partitions=all`,
    newest: `tail=${PAGE}`,
    start(from) {
      if (isOffset(from)) throw refusal(`each partition has its own offsets: enter a time, or a log from ${name}@0 to ${name}@${partitions - 1}`);
      return `time=${timeOf(from)}`;
    },
    after: (record) => record.position,
    afterEvent: (id) => id,
    logOf: (record) => `${name}@${record.partition}`,
    label: (record) => `@${record.partition}: ${record.offset}`,
    extent: (records) => `${plural(records.length, "record")} from all ${number(partitions)} partitions`,
    command: (records, from) => `${consume(name)} --all-partitions --from ${from ? `@${timeOf(from)}` : `tail:${records.length || PAGE}`}`,
  };
}

/** The plain name of a topic means all its partitions. */
export async function findSource(name, signal) {
  // The response to HEAD has no sentence that explains an error, so a GET asks for it.
  const { headers } = await ask(stream(name), { method: "HEAD", signal }).catch(() => ask(`${stream(name)}?offset=now`, { signal }));
  const partitions = name.includes("@") ? 1 : +headers.get("distlog-partitions");
  return partitions > 1 ? wholeTopic(name, partitions) : oneLog(name, headers);
}
