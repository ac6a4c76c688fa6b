// Commands of distlog-client, for a POSIX shell.

const octal = (byte) => `\\${byte.toString(8).padStart(3, "0")}`;
/** A terminal may act on a control character that is pasted, even within quotes. A bidirectional one would disguise the command. */
const spelledOut = (character) => `'"$(printf '${Array.from(new TextEncoder().encode(character), octal).join("")}')"'`;

function quoted(word) {
  if (/^[\w@%+:,./-][\w@%+:,./=-]*$/.test(word)) return word;
  return `'${word.replaceAll("'", "'\\''").replace(/[\0-\t\v-\x1f\x7f\p{Bidi_Control}]/gu, spelledOut)}'`;
}

/** A value that begins with a dash would be read as another flag. */
const flag = (name, value) => (value === true ? `--${name}` : `--${name}${/^-/.test(value) ? "=" : " "}${quoted(String(value))}`);

/** Flags that are false, empty or undefined are left out, and a list repeats its flag. */
export function command(verb, operands = [], flags = {}) {
  const words = operands.map((operand) => quoted(String(operand)));
  const options = Object.entries(flags).flatMap(([name, values]) => [values].flat().filter((value) => value || value === 0).map((value) => flag(name, value)));
  return ["distlog-client", verb, ...(operands.some((operand) => /^-/.test(operand)) ? [...options, "--", ...words] : [...words, ...options])].join(" ");
}

/** Returns whether that has worked. A page without TLS has no clipboard. */
export const toClipboard = async (text) => navigator.clipboard?.writeText(text).then(() => true, () => false);
