// The rate and the p99 of writes, from the counts in /v1/cluster.
import { $, number, put } from "./view.js";

/** Write requests between two polls: {time, seconds, counts}, where counts maps a duration's upper limit to a number. */
const samples = [];
let lastCounts = null;

export function sample(servers) {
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

export function drawCharts() {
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

$("range").onchange = drawCharts;
