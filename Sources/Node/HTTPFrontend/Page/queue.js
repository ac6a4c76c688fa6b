// The view of one queue: its counts and settings.
import { command } from "./command.js";
import { watchJobs } from "./jobs.js";
import { redrive, setPaused } from "./queue-actions.js";
import { queueOf, state } from "./queues.js";
import { call, poll } from "./server.js";
import { showTabs } from "./topic.js";
import { $, TIME_UNITS, bytes, duration, exact, facts, number, plural, putAll, settle } from "./view.js";

function showCounts(queue) {
  const { ready, delayed, running, dead, workers, handled, failures, duplicates } = queue;
  facts($("queue-facts"), [
    ["State", state(queue)], ["Ready", number(ready) + (ready ? `; the oldest has waited ${duration(queue.oldestReadyMs)}` : "")],
    ["Delayed or retrying", number(delayed)], ["Running", `${number(running)}, with ${plural(workers, "worker")} connected`],
    ["Dead", { text: number(dead), kind: dead ? "bad strong" : "" }],
    ["Since its creation", `${number(handled)} handled, ${plural(failures, "failed attempt")}, ${plural(duplicates, "duplicate")} dropped`],
  ]);
}

function showSettings({ config, bytes: size }) {
  const time = (milliseconds) => exact(+milliseconds, TIME_UNITS);
  facts($("queue-settings"), [
    ["A job is dead after", plural(config.maxAttempts, "failed attempt")], ["Retry delay", `${time(config.retryDelayMs)} at first, then doubling`],
    ["Processing limit", time(config.processingLimitMs)],
    ["An id drops duplicates", config.idWindowMs > 0 ? `until ${time(config.idWindowMs)} after its job has ended` : "until its job has ended"],
    ["Unfinished jobs", `at most ${number(+config.maxJobs)}; they take ${bytes(size)} now`], ["Content type", config.contentType],
  ]);
}

function actions({ name, paused, dead }) {
  return [
    { text: paused ? "Resume" : "Pause", action: () => setPaused(name, !paused) },
    dead && { text: "Discard all dead", action: () => redrive(name, { discard: true }) },
    dead && { text: "Redrive all dead", kind: "primary", action: () => redrive(name) },
  ].filter(Boolean);
}

export function openQueue(name, signal) {
  const settleBoth = (error) => ["queue-facts", "queue-settings"].forEach((id) => settle($(id), error, command("queue show", [name])));
  showTabs(name, "queue", true);
  poll({ get: (signal) => call("Queues/DescribeQueue", { queue: name }, signal).then(queueOf), signal }, (queue) => {
    showCounts(queue);
    showSettings(queue);
    putAll($("actions"), actions(queue));
    settleBoth();
  }, (error) => {
    if (error.isRefusal) putAll($("actions"), []);
    settleBoth(error);
  });
  watchJobs(name, signal);
}
