// The records at which a consumer waits.
import { skip } from "./group-actions.js";
import { openRecord, preview } from "./record.js";
import { json, stream } from "./server.js";
import { $, fill, plural } from "./view.js";

/** So many records are read unasked; the others when they are opened. */
const PREVIEWS = 20;
const PREVIEW_BYTES = 200;
const keyOf = ({ log, offset }) => `${log} ${offset}`;

/** Returns {record}, or {problem}. A slot waits at one record. A cursor waits at the next one that is left. */
async function read({ log, offset, slot }, signal) {
  const from = (offset) => json(stream(log), { view: "records", encoding: "base64", limit: 1, timeout: 1, offset }, signal);
  try {
    const [record] = await from(offset).catch((error) => (slot === undefined && error.reason === "OFFSET_TRUNCATED" ? from(-1) : Promise.reject(error)));
    return record && (slot === undefined || record.offset === offset) ? { record } : { problem: "the log has no such record" };
  } catch (error) {
    return { problem: error.message };
  }
}

/** A blocked slot's number, the causes, and its owner. */
function slotText({ slot, attempts, rejected, suspect, retryAt, member }) {
  if (slot === undefined) return "";
  const causes = [
    attempts && `after ${plural(attempts, "attempt")}`, rejected && "never to be retried", suspect && "may have killed its worker",
    retryAt && `put off until ${retryAt.slice(0, 19).replace("T", " ")} UTC`,
  ];
  return `${[slot, ...causes.filter(Boolean)].join(", ")}\n${member}`;
}

/** Returns a function that shows places: {log, offset}, or blocked slots. Each record is read once. */
export function waitingTable(group, signal) {
  let [places, found, isReading] = [[], new Map(), false];
  async function load(place) {
    const result = await read(place, signal);
    found.set(keyOf(place), result);
    if (signal.aborted) return null;
    fill($("waiting"), places.map(row));
    return result.record;
  }
  function row(place) {
    const { record, problem = "" } = found.get(keyOf(place)) ?? {};
    const action = () => load(place).then((whole) => whole && openRecord(place.log, whole));
    const start = [record?.key, record].filter(Boolean).map((field) => preview(field, "text", PREVIEW_BYTES)).join("\n");
    return [
      place.log ? { text: `${place.log}, offset ${record?.offset ?? place.offset}`, action } : "unknown",
      slotText(place), { text: place.error ?? "", kind: "bad" }, record ? start : { text: problem, kind: "bad" },
      place.slot === undefined ? "" : { text: "Skip", kind: "act", action: () => skip(group, place, start) },
    ];
  }
  return async (given) => {
    places = given;
    found = new Map(places.map(keyOf).map((key) => [key, found.get(key)]));
    $("waiting").classList.toggle("plain", places[0]?.slot === undefined);
    fill($("waiting"), places.map(row));
    if (isReading) return;
    isReading = true;
    for (const place of given.slice(0, PREVIEWS)) {
      if (place.log && !found.get(keyOf(place)) && !signal.aborted) await load(place);
    }
    isReading = false;
  };
}
