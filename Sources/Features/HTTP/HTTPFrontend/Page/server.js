// Requests to the server, with the viewer's credentials.

export const pause = (milliseconds) => new Promise((done) => setTimeout(done, milliseconds));
export const stream = (log) => `/v1/stream/${encodeURIComponent(log)}`;
export const refusal = (message) => Object.assign(new Error(message), { isRefusal: true });
export const base64 = (text) => btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));

/** Without `authorization`, the browser's client certificate counts. No cookie is used, so no other site can borrow it. */
export const credentials = { authorization: null, onRefused: () => {} };
const CALL_MS = 60000;
/** For each poll, a function that makes it ask again now. */
const refreshers = new Set();
export const refreshAll = () => refreshers.forEach((refresh) => refresh());

/** Returns a successful response. Errors have a `message` for the viewer; `isRefusal` if asking again would not help. */
export async function ask(path, { authorization = credentials.authorization, ...options } = {}) {
  // With X-Requested-With, a 401 does not open the browser's own dialog for passwords.
  const headers = { ...options.headers, "x-requested-with": "fetch", ...(authorization && { authorization }) };
  let response;
  try {
    response = await fetch(new URL(`..${path}`, import.meta.url), { ...options, cache: "no-store", headers });
  } catch {
    throw Object.assign(new Error(`${location.host} does not answer`), { isSilence: true });
  }
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({}));
  const error = Object.assign(new Error(problem.detail ?? problem.message ?? `${response.status} ${response.statusText}`), {
    status: response.status, isRefusal: response.status < 500, reason: problem.reason ?? problem.details?.[0]?.debug?.reason,
  });
  if (response.status === 401 && authorization === credentials.authorization) credentials.onRefused(error);
  throw error;
}

export const json = async (path, query, signal) => (await ask(`${path}?${new URLSearchParams(query)}`, { signal })).json();

/** Calls a method of log.proto. In its response, 64-bit numbers are strings, and zeros are left out. */
export async function call(method, request, signal = AbortSignal.timeout(CALL_MS)) {
  const headers = { "content-type": "application/json" };
  return (await ask(`/log.v1.${method}`, { method: "POST", headers, body: JSON.stringify(request), signal })).json();
}

/** The responses of a method that works in steps. */
export async function* steps(method, request, signal) {
  for (let last = { more: true }; last.more; ) {
    last = await call(method, { ...request, position: last.position, scope: last.scope ?? request.scope }, signal);
    yield last;
  }
}

/** All pages of a list, which is sorted by `keyOf`. */
export async function wholeList(method, field, keyOf, signal, request = {}) {
  for (let items = [], warnings = []; ; ) {
    const page = await call(method, { ...request, after: items.length ? keyOf(items.at(-1)) : null }, signal);
    items = items.concat(page[field] ?? []);
    warnings = warnings.concat(page.warnings ?? []);
    if (!page.more) return { items, warnings };
  }
}

/** Like `map`, with a few requests at a time. */
export async function inTurns(items, request) {
  const results = [];
  while (results.length < items.length) results.push(...(await Promise.all(items.slice(results.length, results.length + 4).map(request))));
  return results;
}

async function content(path, signal) {
  const response = await ask(path, { signal });
  return response.headers.get("content-type") === "application/json" ? response.json() : response.text();
}

/**
 * Asks again and again until `signal` ends it; seldom after a refusal. `get` returns a path, or a promise of the answer.
 * Returns a function that drops the pending answer and asks now.
 */
export function poll({ get, signal, every = 1000, patience = CALL_MS }, onAnswer, onError) {
  let latest = null;
  async function refresh() {
    latest?.abort();
    const own = AbortSignal.any([signal, (latest = new AbortController()).signal]);
    while (!own.aborted) {
      const [began, limited] = [Date.now(), AbortSignal.any([own, AbortSignal.timeout(patience)])];
      try {
        const wanted = get(limited);
        const answer = await (typeof wanted === "string" ? content(wanted, limited) : wanted);
        if (!own.aborted) onAnswer(answer);
        // A costly answer is asked for less often.
        await pause(Math.max(every, Math.min(10 * (Date.now() - began), patience / 6)));
      } catch (error) {
        if (!own.aborted) onError(error);
        await pause(error.isRefusal && error.status !== 404 ? 10000 : every);
      }
    }
  }
  refreshers.add(refresh);
  signal.addEventListener("abort", () => refreshers.delete(refresh));
  refresh();
  return refresh;
}
