// The state of the cluster, from /v1/cluster: its sentence on every view, and the servers and alarms.
import { drawWrites } from "./charts.js";
import { interrupt } from "./records.js";
import { poll } from "./server.js";
import { $, ago, bytes, fill, number, plural, put, putAll } from "./view.js";

const POLL_MS = 500;
/** When each server last answered. */
const lastSeen = new Map();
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
    server.logs ? { text: number(server.records), title: `in ${plural(server.logs, "log")}` } : "unknown",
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
    title: `${bucket.url}\n${bucket.detail}\n${bucket.advice}`.trim(), link: { view: "bucket" },
  };
}

/** An alarm about a group or queue leads to it. */
function alarmItem({ serverId, kind, message }) {
  const group = kind.startsWith("GROUP_") && message.match(/"distlog-client group show ([\w.-]+)"/)?.[1];
  const queue = /^(QUEUE|ID_WINDOW)_/.test(kind) && message.match(/^the queue "([\w.-]+)"/)?.[1];
  return { text: `${serverId}, ${kind}: ${message}`, kind: "bad", link: (group && { group }) || (queue && { queue }) };
}

function showCluster(cluster) {
  const [sentence, isWell] = summary(cluster);
  put($("summary"), { text: sentence, kind: isWell ? "good" : "bad" });
  put($("about"), `as ${cluster.serverId} sees them`);
  put($("bucket"), cluster.bucket ? bucketNote(cluster.bucket) : "");
  fill($("servers"), cluster.servers.map((server) => serverRow(server, cluster)));
  const alarms = cluster.alarms.map(alarmItem);
  const list = alarms.length ? alarms : [{ text: "None.", kind: "soft" }];
  if (cluster.plaintext) list.push({ text: `Note: on ${cluster.serverId}, ${cluster.plaintext}.`, kind: "bad" });
  putAll($("alarms"), list, () => "li");
  drawWrites(cluster.servers);
}

function showSilence(error) {
  document.body.classList.toggle("stale", !error.isRefusal);
  document.body.classList.toggle("no-cluster", !!error.isRefusal);
  if (error.isSilence) interrupt();
  const since = lastUpdate && !error.isRefusal ? `Not updated since ${lastUpdate.toLocaleTimeString()}` : "The cluster is not shown";
  put($("summary"), { text: `${since}: ${error.message}.`, kind: error.isRefusal ? "soft" : "bad" });
}

export function watchCluster(signal) {
  lastUpdate = null;
  // A frozen server keeps its connections open. This page of it answers at once otherwise.
  poll({ get: () => "/livez", every: POLL_MS, patience: 1000, signal }, () => {}, showSilence);
  poll({ get: () => "/v1/cluster", every: POLL_MS, patience: 3000, signal }, (cluster) => {
    lastUpdate = new Date();
    document.body.classList.remove("stale", "no-cluster");
    showCluster(cluster);
  }, showSilence);
}
