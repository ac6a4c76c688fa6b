// Who the viewer is: signing in and out.
import { enter } from "./router.js";
import { ask, base64, credentials, poll, refusal } from "./server.js";
import { $, put } from "./view.js";

/** A proxy may serve several clusters under one origin. */
const STORAGE_KEY = `authorization ${new URL(".", import.meta.url).pathname}`;
let session = new AbortController();
let onBegin = null;
/** The viewer's name in the access rules. */
export let subject = "";
export const isSignedIn = () => !session.signal.aborted;
/** Commands print a user as `user:NAME`, and no name has a colon. */
const userName = () => $("user").value.trim().replace(/^user:/, "");
const isToken = (text) => /^[!-~]+$/.test(text);

function withStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null; // The browser blocks storage, so credentials last until a reload.
  }
}

/** Ends all requests of the last viewer. The new credentials last as long as the tab. */
function changeTo(authorization) {
  session.abort();
  credentials.authorization = authorization;
  withStorage((storage) => (authorization ? storage.setItem(STORAGE_KEY, authorization) : storage.removeItem(STORAGE_KEY)));
  [$("sign-out").hidden, $("switch").hidden] = [!authorization, !!authorization];
  put($("viewer"), (subject = ""));
  put($("summary"), "Connecting…");
}

function begin(authorization) {
  changeTo(authorization);
  const { signal } = (session = new AbortController());
  poll({ get: () => "/v1/whoami", every: 10000, signal }, (viewer) => put($("viewer"), (subject = viewer.subject)), () => {});
  onBegin(signal);
}

function showForm(problem = "") {
  enter("sign-in", "", "Sign in");
  put($("sign-in-problem"), { text: problem, kind: "problem" });
  $("user").focus();
}

/** Tries credentials with one request, because the server answers wrong passwords slowly. */
async function signIn(event, authorization) {
  event.preventDefault();
  put($("sign-in-problem"), "Checking…");
  try {
    if (!authorization) throw refusal("the access token has a space or another invalid character");
    await ask("/v1/whoami", { authorization });
    $("password").value = $("token").value = "";
    begin(authorization);
    $("title").focus();
  } catch (error) {
    put($("sign-in-problem"), { text: `Not signed in: ${error.message}.`, kind: "problem" });
  }
}

/** Signs in with the token in the address, if there is one. */
export function followTokenLink() {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (!token) return false;
  // The token must not stay in the history of the browser.
  history.replaceState(null, "", location.pathname + location.search);
  begin(`Bearer ${encodeURI(token)}`);
  return true;
}

/** Calls `start` for each viewer, with a signal that ends when they sign out. */
export function startSessions(start) {
  onBegin = start;
  if (!followTokenLink()) begin(withStorage((storage) => storage.getItem(STORAGE_KEY)));
}

credentials.onRefused = (error) => {
  if (!isSignedIn()) return;
  const problem = credentials.authorization ? `Signed out: ${error.message}.` : "";
  changeTo(null);
  put($("summary"), "");
  showForm(problem);
};
$("with-password").onsubmit = (event) => signIn(event, `Basic ${base64(`${userName()}:${$("password").value}`)}`);
$("with-token").onsubmit = (event) => signIn(event, isToken($("token").value.trim()) && `Bearer ${$("token").value.trim()}`);
$("sign-out").onclick = () => begin(null);
$("switch").onclick = () => showForm();
