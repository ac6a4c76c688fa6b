// Turns orders into invoices, each once: node worker.mjs NAME URL...
import { randomUUID } from "node:crypto";

const [worker, ...servers] = process.argv.slice(2);
const { DISTLOG_USER: user, DISTLOG_PASSWORD: password } = process.env;
const headers = { "content-type": "application/json" };
if (user) headers.authorization = "Basic " + Buffer.from(`${user}:${password}`).toString("base64");
const instance = randomUUID();
let isStopping = false;
process.on("SIGTERM", () => (isStopping = true));
const keepAlive = setInterval(() => {}, 60_000); // or Node can exit while fetch waits on a closed connection

// JSON.parse rounds numbers above 2^53. So values come as text, and this function returns their numbers as strings.
const parseExactly = (text) =>
  JSON.parse(text.replace(/"(?:[^"\\]|\\.)*"|(-?\d[\d.eE+-]*)/g, (token, number) => (number ? `"${number}"` : token)));

function bill({ id, key, value }) {
  let order;
  try {
    order = JSON.parse(value);
  } catch {
    return { id, reject: "the order is not JSON" };
  }
  if (typeof order?.quantity !== "number") return { id, reject: "the order has no quantity" };
  const number = typeof order.id === "number" ? parseExactly(value).id : JSON.stringify(order.id ?? null);
  const invoice = `{"order":${number},"cents":${JSON.stringify(250 * order.quantity)}}`;
  return { id, outputs: [{ log: "invoices", key, encoding: "text", value: invoice }] };
}

// After a 413, half of the results are sent, and the other records come again. A single record fails.
const shrink = (results) =>
  results.length > 1 ? results.slice(0, results.length >> 1) : [{ id: results[0].id, error: "the outputs are too large" }];

// A repeat commits nothing twice, so the request goes to one server after the other.
async function send(receipt, results, leave) {
  for (let lateFailures = 0; ; servers.push(servers.shift())) {
    const url = new URL(`${servers[0]}/v1/groups/billing/work`);
    const body = JSON.stringify({ worker, instance, logs: ["orders"], encoding: "text", wait: 3, receipt, results, leave });
    const [status, text] = await fetch(url, { method: "POST", headers, body, signal: AbortSignal.timeout(6000) })
      .then(async (response) => [response.status, await response.text()])
      .catch((error) => [503, error.cause ?? error]);
    if (status === 200) return JSON.parse(text);
    console.error(`${servers[0]}: ${text}`);
    if (status === 413 && results.length) results = shrink(results);
    else if (status < 500 && status !== 429) process.exit(1);
    if (isStopping && ++lateFailures > 20) process.exit(1); // its records move when its lease ends
    await new Promise((resume) => setTimeout(resume, 200));
  }
}

for (let batch = { records: [] }, leave = false; !leave; ) {
  leave = isStopping;
  batch = await send(batch.receipt, batch.records.map(bill), leave);
  for (const note of batch.notes) console.error(note);
}
clearInterval(keepAlive);
