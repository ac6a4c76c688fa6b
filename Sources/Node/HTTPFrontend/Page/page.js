// Starts the page, and shows the state of the cluster from /v1/cluster.
import { watchConsumers } from "./consumers.js";
import { watchLogs } from "./lists.js";
import { interrupt, show } from "./records.js";
import { poll, setToken, token } from "./server.js";
import { $, ago, bytes, fill, number, plural, put, range } from "./view.js";

const POLL_MS = 500;
/** When each server last answered. */
const lastSeen = new Map();
/** Write requests between two polls: {time, seconds, counts}, where counts maps a duration's upper limit to a number. */
const samples = [];
let lastCounts = null;
let lastUpdate = null;

/** The cluster in one sentence, and whether all is well. */
function summary({ servers, alarms, state, serverId }) {
  if (state === "none") return [`${serverId}, which serves this page, is not a member of the cluster.`, false];
  const voters = servers.filter((server) => server.role !== "learner");
  const [up, needed] = [voters.filter((server) => server.answers).length, (voters.length >> 1) + 1];
  const leader = servers.find((server) => server.role === "leader" && server.answers);
  if (up < needed) return [`Writes stopped: ${up} of ${voters.length} voters answer ${serverId}, and ${needed} are needed.`, false];
  if (!leader) return ["Writes stopped: no leader is elected yet.", false];
  const blocks = (alarm) => alarm.kind === "COMMIT_STALLED" || (alarm.serverId === leader.id && /DISK_FULL|STORAGE_FAILED/.test(alarm.kind));
  const obstacle = alarms.find(blocks);
  if (obstacle) return [`Writes stopped: ${leader.id} leads, but has the alarm ${obstacle.kind}.`, false];
  const down = servers.filter((server) => !server.answers).map((server) => server.id);
  const health = down.length ? `${down.join(" and ")} ${down.length > 1 ? "are" : "is"} down` : `${servers.length} of ${plural(servers.length, "server")} up`;
  return [`${leader.id} leads, ${health}, ${alarms.length ? plural(alarms.length, "alarm") : "no alarms"}.`, !down.length && !alarms.length];
}

function serverRow(server, cluster) {
  if (server.answers) lastSeen.set(server.id, Date.now());
  const silence = lastSeen.has(server.id) ? Date.now() - lastSeen.get(server.id) : server.lastContactMs;
  const contact = server.answers ? "now" : silence === undefined ? "unknown" : `${number(Math.round(silence / 1000))} s ago`;
  if (!server.answers) return [server.id, { text: "down", kind: "bad" }, "", "", "", "", "", "", contact];
  const newest = Math.max(...cluster.servers.map((other) => other.appliedIndex ?? 0));
  const days = Math.floor((Date.parse(server.certificateNotAfter) - Date.now()) / 86400e3);
  const expires = cluster.alarms.some((alarm) => alarm.serverId === server.id && alarm.kind === "CERTIFICATE_EXPIRES");
  return [
    server.id, { text: server.role, kind: server.role === "leader" ? "good" : "" }, number(server.term),
    range(server.startOffset, server.endOffset),
    { text: `${number(server.lagMs)} ms`, title: `${number(newest - server.appliedIndex)} entries behind` },
    bytes(server.diskFreeBytes), server.version || "before 0.12",
    { text: Number.isNaN(days) ? "unknown" : plural(days, "day"), kind: expires ? "bad" : "" }, contact,
  ];
}

function bucketNote(bucket) {
  const point = bucket.restorePointTime ? `restore point ${ago(bucket.restorePointTime)}` : "no restore point";
  const sizes = bucket.bytes ? `, ${bytes(bucket.bytes)} stored, ${bytes(bucket.backlogBytes)} to upload` : "";
  const kept = bucket.kept.length ? `; kept: ${bucket.kept.join(", ")}` : "";
  return {
    text: `Bucket ${bucket.state}${bucket.disputed ? ", disputed" : ""}: ${point}${sizes}${kept}`,
    kind: /current|pending/.test(bucket.state) && !bucket.disputed ? "note" : "note bad",
    title: `${bucket.url}\n${bucket.detail}\n${bucket.advice}`.trim(),
  };
}

function showCluster(cluster) {
  const [sentence, isWell] = summary(cluster);
  put($("summary"), { text: sentence, kind: isWell ? "good" : "bad" });
  put($("about"), `as ${cluster.serverId} sees them`);
  put($("bucket"), cluster.bucket ? bucketNote(cluster.bucket) : "");
  fill($("servers"), cluster.servers.map((server) => serverRow(server, cluster)));
  const alarms = cluster.alarms.map((alarm) => ({ text: `${alarm.serverId}, ${alarm.kind}: ${alarm.message}`, kind: "bad" }));
  const list = alarms.length ? alarms : ["None."];
  if (cluster.plaintext) list.push({ text: `Note: on ${cluster.serverId}, ${cluster.plaintext}.`, kind: "bad" });
  if ($("alarms").textContent !== list.map((alarm) => alarm.text ?? alarm).join("")) {
    $("alarms").replaceChildren(...list.map((alarm) => put(document.createElement("li"), alarm)));
  }
  sample(cluster.servers);
  drawCharts();
}

// Charts

function sample(servers) {
  const [time, counts] = [Date.now(), {}];
  const now = new Map(servers.filter((server) => server.answers).map((server) => [server.id, server.writeDurations]));
  for (const [id, durations] of now) {
    const before = lastCounts?.servers.get(id);
    // The counts of a server start again when it does.
    for (const limit in before ? durations : {}) counts[limit] = (counts[limit] ?? 0) + Math.max(0, durations[limit] - before[limit]);
  }
  if (lastCounts) samples.push({ time, seconds: (time - lastCounts.time) / 1000, counts });
  while (samples[0]?.time < time - 3600e3) samples.shift();
  lastCounts = { time, servers: now };
}

/** The rate and the 99th percentile in milliseconds, which is interpolated within its bucket. */
function measure(group) {
  const limits = [...new Set(group.flatMap((each) => Object.keys(each.counts)))].sort((a, b) => (+a || Infinity) - (+b || Infinity));
  const counts = limits.map((limit) => group.reduce((sum, each) => sum + (each.counts[limit] ?? 0), 0));
  const total = counts.reduce((sum, count) => sum + count, 0);
  const rate = total / group.reduce((sum, each) => sum + each.seconds, 0);
  let rest = 0.99 * total;
  for (const [place, count] of counts.entries()) {
    const low = +limits[place - 1] || 0;
    if (count > 0 && rest <= count) return { rate, p99: (low + (((+limits[place] || low) - low) * rest) / count) / 1000 };
    rest -= count;
  }
  return { rate, p99: null };
}

function drawCharts() {
  const [step, groups] = [($("range").value * 1000) / 60, new Map()];
  const last = Math.floor(Date.now() / step);
  for (const each of samples) {
    const x = 60 + Math.floor(each.time / step) - last;
    if (x >= 0) groups.set(x, [...(groups.get(x) ?? []), each]);
  }
  const points = [...groups].map(([x, group]) => ({ x, ...measure(group) }));
  for (const [name, title, unit] of [["rate", "Requests", "/s"], ["p99", "p99", " ms"]]) {
    const known = points.filter((point) => point[name] !== null);
    const top = Math.max(0, ...known.map((point) => point[name]));
    const text = (value) => (value < 100 ? value.toFixed(1) : number(Math.round(value))) + unit;
    const now = points.at(-1)?.[name] ?? null;
    put($(name).firstElementChild, `${title}: ${now === null ? "none" : text(now)}${top ? `, highest ${text(top)}` : ""}`);
    const path = known.map((point, place) =>
      `${known[place - 1]?.x === point.x - 1 ? "L" : "M"}${point.x / 0.6} ${100 - (95 * point[name]) / (top || 1)}h0`);
    $(name).querySelector("path").setAttribute("d", path.join(""));
  }
}

// Polling

function showSilence(error) {
  document.body.classList.add("stale");
  if (error.isSilence) interrupt();
  const since = lastUpdate ? `Not updated since ${lastUpdate.toLocaleTimeString()}` : "The cluster is not shown";
  put($("summary"), { text: `${since}: ${error.message}.`, kind: "bad" });
}

function useToken(value) {
  setToken(value);
  $("sign-out").disabled = !value;
  for (const name of ["servers", "consumers", "logs"]) fill($(name), []);
  $("alarms").replaceChildren();
  put($("bucket"), "");
  lastUpdate = null;
  show();
}

function takeTokenFromLink() {
  const linked = new URLSearchParams(location.hash.slice(1)).get("token");
  // The token must not stay in the history of the browser.
  if (linked) history.replaceState(null, "", location.pathname + location.search);
  return linked || token;
}

$("sign-in").onsubmit = (event) => {
  event.preventDefault();
  useToken($("token").value.trim());
  $("token").value = "";
};
$("range").onchange = drawCharts;
$("sign-out").onclick = () => useToken(null);
onhashchange = () => useToken(takeTokenFromLink());

$("log").value = new URLSearchParams(location.search).get("log") ?? "default";
useToken(takeTokenFromLink());
// A frozen server keeps its connections open. This page of it answers at once otherwise.
poll(() => "/livez", POLL_MS, () => {}, showSilence, 1000);
poll(() => "/v1/cluster", POLL_MS, (cluster) => {
  lastUpdate = new Date();
  document.body.classList.remove("stale");
  showCluster(cluster);
}, showSilence);
watchConsumers();
watchLogs();
