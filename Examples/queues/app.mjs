// A web application that adds jobs over HTTP, and gets them back from `queue work --post`: node app.mjs PORT URL...
import { createHash, timingSafeEqual } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";

const [port, ...servers] = process.argv.slice(2);
const { DISTLOG_USER: user, DISTLOG_PASSWORD: password, JOB_TOKEN_FILE: tokenFile } = process.env;
const authorization = "Basic " + Buffer.from(`${user}:${password}`).toString("base64");
const digest = (text) => createHash("sha256").update(text).digest();
const workerToken = digest("Bearer " + readFileSync(tokenFile, "utf8").trim());

// The id makes a repeat harmless, so the request goes to one server after the other.
async function addJob(queue, id, value) {
  let problem;
  for (const server of servers) {
    const request = { method: "POST", headers: { authorization }, body: JSON.stringify({ id, value }) };
    try {
      const response = await fetch(`${server}/v1/records/${queue}`, { ...request, signal: AbortSignal.timeout(10_000) });
      problem = await response.text();
      if (response.ok) return;
    } catch (error) {
      problem = error.cause ?? error;
    }
  }
  throw new Error(`the job may not have been added: ${problem}`);
}

async function signUp(request) {
  const form = await json(request).catch(() => null);
  if (typeof form?.email !== "string") return { status: 400, body: 'send {"email": "..."}' };
  await addJob("emails", `welcome-${form.email}`, { to: form.email });
  return { status: 202 };
}

async function sendEmail(request) {
  if (!timingSafeEqual(digest(request.headers.authorization ?? ""), workerToken)) return { status: 401, body: "wrong token" };
  const { to } = await json(request);
  if (!to?.includes("@")) return { status: 422, headers: { "distlog-outcome": "never-retry" }, body: "this is no address" };
  // After a crash, a job comes again. A mail service would get its id as an idempotency key.
  const id = decodeURIComponent(request.headers["distlog-job-id"] ?? request.headers["distlog-offset"]);
  console.log(`sending ${id}`);
  // An output is stored once, with the job's end.
  const body = JSON.stringify({ outputs: [{ log: "audit", value: { welcomed: to } }] });
  return { status: 200, headers: { "content-type": "application/vnd.distlog.result+json" }, body };
}

const routes = { "POST /signup": signUp, "POST /jobs/email": sendEmail };
const server = createServer(async (request, response) => {
  const route = routes[`${request.method} ${request.url}`] ?? (async () => ({ status: 404 }));
  const { status, headers, body } = await route(request).catch((error) => ({ status: 500, body: String(error) }));
  if (!server.listening) response.setHeader("connection", "close");
  response.writeHead(status, headers).end(body);
});
server.listen(port, "127.0.0.1", () => console.log("listening"));
// Running requests finish. The worker then waits until the application is back.
process.on("SIGTERM", () => server.close());
