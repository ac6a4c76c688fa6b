// Charts of the last hour: the cluster's writes, and a queue's jobs.
import { $, number, put, sum } from "./view.js";

let lastCounts = null;

function drawFigure([name, title, unit], points) {
  const top = Math.max(0, ...points.map((point) => point[name] ?? 0));
  const text = (value) => (unit && value < 100 ? value.toFixed(1) : number(Math.round(value))) + unit;
  const now = points.at(-1)?.[name] ?? null;
  put($(name).firstElementChild, `${title}: ${now === null ? "none" : text(now)}${top ? `, highest ${text(top)}` : ""}`);
  // A sample covers the time since the last one, so only a point without a value breaks the line.
  const path = points.map(({ x, [name]: value }, place) =>
    (value === null ? "" : `${place && points[place - 1][name] !== null ? "L" : "M"}${x / 0.6} ${100 - (95 * value) / (top || 1)}h0`));
  $(name).querySelector("path").setAttribute("d", path.join(""));
}

/** Returns a function that adds a sample with its `time`. `pointOf` makes a value for each figure from the samples of one point. */
function charts(range, figures, pointOf) {
  const samples = [];
  function draw() {
    const [step, groups] = [(range.value * 1000) / 60, new Map()];
    const last = Math.floor(Date.now() / step);
    for (const each of samples) {
      const x = 60 + Math.floor(each.time / step) - last;
      if (x >= 0) groups.set(x, [...(groups.get(x) ?? []), each]);
    }
    const points = [...groups].map(([x, group]) => ({ x, ...pointOf(group) }));
    for (const figure of figures) drawFigure(figure, points);
  }
  range.onchange = draw;
  draw();
  return (sample) => {
    samples.push(sample);
    while (samples[0].time < sample.time - 3600e3) samples.shift();
    draw();
  };
}

/** Its samples have the write requests between two polls: `counts` maps a duration's upper limit to a number. */
const addWrites = charts($("range"), [["rate", "Requests", "/s"], ["p99", "p99", " ms"]], measure);

export function drawWrites(servers) {
  const [time, counts] = [Date.now(), {}];
  const now = new Map(servers.filter((server) => server.answers).map((server) => [server.id, server.writeDurations]));
  for (const [id, durations] of now) {
    const before = lastCounts?.servers.get(id);
    // The counts of a server start again when it does.
    for (const limit in before ? durations : {}) counts[limit] = (counts[limit] ?? 0) + Math.max(0, durations[limit] - before[limit]);
  }
  if (lastCounts) addWrites({ time, seconds: (time - lastCounts.time) / 1000, counts });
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

/** Starts the charts of a queue. Returns a function that takes each new QueueInfo. Dead jobs are not in the backlog. */
export function queueCharts() {
  const rate = (group, name) => sum(group, (each) => each[name]) / (sum(group, (each) => each.seconds) || 1);
  const add = charts($("queue-range"), [["backlog", "Backlog", ""], ["handled", "Handled", "/s"], ["failures", "Failed", "/s"]],
    (group) => ({ backlog: group.at(-1).backlog, handled: rate(group, "handled"), failures: rate(group, "failures") }));
  let last = null;
  return (queue) => {
    const now = { ...queue, time: Date.now() };
    // The counts start again if the queue is deleted and created.
    const growth = (name) => Math.max(0, now[name] - (last ?? now)[name]);
    add({ time: now.time, seconds: growth("time") / 1000, backlog: now.ready + now.delayed + now.running, handled: growth("handled"), failures: growth("failures") });
    last = now;
  };
}
