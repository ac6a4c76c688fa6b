// Requests to the server, with the viewer's credentials.

export const pause = (milliseconds) => new Promise((done) => setTimeout(done, milliseconds));
export const stream = (log) => `/v1/stream/${encodeURIComponent(log)}`;

/** A proxy may serve several clusters under one origin. */
const TOKEN_KEY = `token ${new URL(".", import.meta.url).pathname}`;
/** Lasts as long as the tab. Without one, the browser's client certificate counts. */
export let token = withStorage((storage) => storage.getItem(TOKEN_KEY));
/** For each poll, a function that makes it ask again now. */
const refreshers = [];

function withStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null; // The browser blocks storage, so the token lasts until a reload.
  }
}

export function setToken(value) {
  token = value;
  withStorage((storage) => (value ? storage.setItem(TOKEN_KEY, value) : storage.removeItem(TOKEN_KEY)));
  for (const refresh of refreshers) refresh();
}

/** Returns a successful response. Errors have a `message` for the viewer; `isRefusal` if asking again would not help. */
export async function ask(path, options = {}) {
  if (/[^!-~]/.test(token ?? "")) throw Object.assign(new Error("the access token has a space or another invalid character"), { isRefusal: true });
  let response;
  try {
    response = await fetch(new URL(`..${path}`, import.meta.url), { ...options, cache: "no-store", headers: token ? { authorization: `Bearer ${token}` } : {} });
  } catch {
    throw Object.assign(new Error(`${location.host} does not answer`), { isSilence: true });
  }
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({ detail: response.statusText }));
  const message = problem.detail + (response.status === 401 ? "; enter a token, or open the link of `distlogd dev` again" : "");
  throw Object.assign(new Error(message), { isRefusal: response.status < 500, reason: problem.reason });
}

/** Asks for a path again and again; seldom after a refusal. Returns a function that drops the pending answer and asks now. */
export function poll(path, every, onAnswer, onError, patience = 3000) {
  let latest = null;
  async function refresh() {
    latest?.abort();
    for (const own = (latest = new AbortController()); own === latest; ) {
      const began = Date.now();
      try {
        const response = await ask(path(), { signal: AbortSignal.any([own.signal, AbortSignal.timeout(patience)]) });
        const answer = await (response.headers.get("content-type") === "application/json" ? response.json() : response.text());
        if (own === latest) onAnswer(answer);
        // A costly answer is asked for less often.
        await pause(Math.max(every, Math.min(10 * (Date.now() - began), patience / 6)));
      } catch (error) {
        if (own === latest) onError(error);
        await pause(error.isRefusal ? 10000 : every);
      }
    }
  }
  refreshers.push(refresh);
  refresh();
  return refresh;
}
