// One record: its bytes as text, JSON or hex, and the dialog that shows it whole.
import { $, describe, number, plural, put, putAll } from "./view.js";

/** Deeper JSON is not indented further, or its text would grow with the square of its size. */
const MAX_INDENT = 32;
const TOMBSTONE = "(tombstone)";

/** The bytes of a record, key or header in base64. */
export function bytesOf({ value }) {
  const text = atob(value);
  const bytes = new Uint8Array(text.length);
  for (let place = 0; place < text.length; place++) bytes[place] = text.charCodeAt(place);
  return bytes;
}

/** Returns null for binary data: invalid UTF-8, or control characters. Bytes that are cut may end within a character. */
function textOf(bytes, isCut = false) {
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: isCut });
    return /[\0-\x08\x0e-\x1a\x1c-\x1f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

/** Changes only white space, so that numbers keep their digits and members their order. Returns null if the text is no JSON. */
function indented(text) {
  let depth = 0;
  const line = () => `\n${"  ".repeat(Math.min(depth, MAX_INDENT))}`;
  try {
    JSON.parse(text);
    return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (part) => {
      const [opens, closes] = [part === "{" || part === "[", part === "}" || part === "]"];
      depth += opens - closes;
      if (opens || part === ",") return part + line();
      return closes ? line() + part : part === ":" ? ": " : part.trim();
    });
  } catch {
    return null;
  }
}

const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");

function hexDump(bytes) {
  return Array.from({ length: Math.ceil(bytes.length / 16) }, (_, row) => {
    const some = bytes.subarray(16 * row, 16 * row + 16);
    return `${(16 * row).toString(16).padStart(8, "0")}  ${hex(some).padEnd(47)}  ${String.fromCharCode(...some).replace(/[^ -~]/g, ".")}`;
  }).join("\n");
}

/** The first `limit` bytes of a record, key or header. Binary data is hex in any format. */
export function preview({ value, hasNullValue, name }, format = "text", limit = 4096) {
  if (hasNullValue && name === undefined) return TOMBSTONE;
  const all = (value.length / 4) * 3 - value.endsWith("=") - value.endsWith("==");
  const bytes = bytesOf({ value: value.slice(0, Math.ceil(limit / 3) * 4) });
  const rest = all > bytes.length ? ` … (${number(all)} bytes)` : "";
  const text = format === "hex" ? null : textOf(bytes, rest !== "");
  return (text === null ? hex(bytes) : (format === "JSON" && indented(text)) || text) + rest;
}

export const isError = (header) => header.name === "distlog-error";
/** An error stays text even with control characters, which a program's standard error may have. */
export const errorText = (header) => new TextDecoder().decode(bytesOf(header));

/** Shows the value in the format that suits it. Returns the other facts of the record. */
function showValue(record) {
  const bytes = bytesOf(record);
  const text = textOf(bytes);
  const json = text && indented(text);
  const whole = (field) => preview(field, "text", Infinity);
  const draw = () => {
    if (record.hasNullValue) return put($("record-value"), TOMBSTONE);
    const format = $("record-format").value;
    put($("record-value"), format === "hex" ? hexDump(bytes) : (format === "JSON" && json) || new TextDecoder().decode(bytes));
  };
  Object.assign($("record-format"), { value: text === null ? "hex" : json ? "JSON" : "text", onchange: draw });
  draw();
  return [
    ...(record.time ? [["Time", record.time]] : []), ["Size", plural(bytes.length, "byte")], ...(record.key ? [["Key", whole(record.key)]] : []),
    ...(record.headers ?? []).map((header) => [`Header ${header.name}`, isError(header) ? errorText(header) : whole(header)]),
  ];
}

/** A job has its own `title` and further `facts`. Once it has ended, it has no record. */
export function openRecord(log, record, actions = [], title = `${log}, offset ${record.offset}`, facts = []) {
  put($("record-title"), title);
  $("record-value").hidden = $("record-format").parentElement.hidden = !record;
  describe($("record-facts"), [...facts.filter(([, text]) => text), ...(record ? showValue(record) : [])]);
  putAll($("record-actions"), actions);
  $("record").showModal();
}
