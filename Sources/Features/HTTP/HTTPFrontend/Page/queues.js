// The list of queues, with those in trouble first.
import { command } from "./command.js";
import { localTable } from "./lists.js";
import { poll, wholeList } from "./server.js";
import { $, duration, number, plural, settle } from "./view.js";

/** The counts come from the leader. Without one, the sections below this list are shown after so long. */
const LOADING_MS = 1000;
const COUNTS = ["ready", "delayed", "running", "dead", "oldestReadyMs", "workers", "bytes", "handled", "failures", "duplicates"];

/** A QueueInfo in which each count is a number. */
export function queueOf(info) {
  return { ...info, ...Object.fromEntries(COUNTS.map((name) => [name, +(info[name] ?? 0)])), paused: info.config.paused === "TOGGLE_ON" };
}

function faults({ ready, delayed, running, dead, workers, paused, config, idWindowShrunk }) {
  return [
    dead && plural(dead, "dead job"), paused && "paused", ready && !workers && !paused && "no workers",
    ready + delayed + running + dead >= +config.maxJobs && "full: producers are refused", idWindowShrunk && "ids are forgotten early",
  ].filter(Boolean);
}

export function state(queue) {
  const found = faults(queue);
  const usual = queue.ready ? "behind" : "up to date";
  const text = [...(found.length ? found : [usual]), queue.counting && "still counting"].filter(Boolean).join(", ");
  return { text, title: text, kind: found.length ? "bad" : queue.ready ? "" : "good" };
}

function row(queue) {
  const { name, ready, delayed, running, dead, workers } = queue;
  return [
    { text: name, title: name, link: { queue: name } }, number(ready), number(delayed), number(running),
    { text: number(dead), kind: dead ? "bad strong" : "" }, ready ? duration(queue.oldestReadyMs) : "", number(workers), state(queue),
  ];
}

export function watchQueues({ signal, size }) {
  const show = localTable("queues", row, (queue, prefix) => queue.name.startsWith(prefix), size);
  const rank = (queue) => (queue.dead ? 0 : faults(queue).length ? 1 : 2);
  setTimeout(() => signal.aborted || !size || $("queues").closest("section").classList.remove("loading"), LOADING_MS);
  poll({ get: (signal) => wholeList("Queues/ListQueues", "queues", ({ name }) => name, signal), signal }, ({ items }) => {
    show(items.map(queueOf).sort((one, other) => rank(one) - rank(other)), items.length > 1 ? ", those in trouble first" : "");
    settle($("queues"));
  }, (error) => {
    if (error.isRefusal) show([]);
    settle($("queues"), error, command("queue list"));
  });
}
