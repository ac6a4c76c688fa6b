// The view of one queue: its counts, settings and schedules.
import { queueCharts } from "./charts.js";
import { command } from "./command.js";
import { watchErrors, watchJobs } from "./jobs.js";
import { localTable } from "./lists.js";
import { changeJobs, deleteSchedule, listSchedules, runSchedule, setPaused, setSchedule } from "./queue-actions.js";
import { queueOf, state } from "./queues.js";
import { call, poll } from "./server.js";
import { showTabs } from "./topic.js";
import { $, TIME_UNITS, bytes, duration, exact, facts, moment, number, plural, putAll, settle } from "./view.js";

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

function actions({ name, paused, ready, delayed, running, dead, failures }) {
  return [
    { text: paused ? "Resume" : "Pause", action: () => setPaused(name, !paused) },
    ready + delayed + running + dead && { text: "Purge", action: () => changeJobs(name, "Purge") },
    delayed && failures && { text: "Retry all", action: () => changeJobs(name, "Retry") },
    dead && { text: "Discard all dead", action: () => changeJobs(name, "Discard") },
    dead && { text: "Redrive all dead", kind: "primary", action: () => changeJobs(name, "Redrive") },
  ].filter(Boolean);
}

function scheduleRow(queue, { schedule, nextUnixSeconds = [], added = 0, skipped = 0, lastOffset, lastIsActive }) {
  const { name, cron, zone = "UTC", everySeconds } = schedule;
  const times = nextUnixSeconds.map((time) => moment(time * 1e9));
  return [
    { text: name, title: `Show or change ${name}`, action: () => setSchedule(queue, schedule) },
    cron ? `${cron} (${zone})` : `every ${exact(everySeconds * 1000, TIME_UNITS)}`,
    times.length ? { text: times[0], title: times.join("\n") } : { text: `none: the leader lacks the zone ${zone}`, kind: "bad" },
    `${number(+added)} added, ${number(+skipped)} skipped`,
    lastIsActive ? { text: `job at offset ${lastOffset}`, title: "Times are skipped while this job is ready or running" } : "",
    { text: "Run", kind: "act", action: () => runSchedule(queue, name) }, { text: "Delete", kind: "act", action: () => deleteSchedule(queue, name) },
  ];
}

function watchSchedules(queue, signal) {
  const show = localTable("schedules", (info) => scheduleRow(queue, info));
  const section = $("schedules").closest("section");
  $("schedules-add").onclick = () => setSchedule(queue);
  poll({ get: (signal) => listSchedules(queue, signal), signal, every: 2000 }, (schedules) => {
    show(schedules);
    settle(section);
  }, (error) => {
    settle(section, error, command("queue schedule list", [queue]));
  });
}

export function openQueue(name, signal) {
  const settleBoth = (error) => ["queue-facts", "queue-settings"].forEach((id) => settle($(id), error, command("queue show", [name])));
  const draw = queueCharts();
  showTabs(name, "queue", true);
  poll({ get: (signal) => call("Queues/DescribeQueue", { queue: name }, signal).then(queueOf), signal }, (queue) => {
    showCounts(queue);
    showSettings(queue);
    draw(queue);
    putAll($("actions"), actions(queue));
    settleBoth();
  }, (error) => {
    if (error.isRefusal) putAll($("actions"), []);
    settleBoth(error);
  });
  watchErrors(name, signal);
  watchJobs(name, signal);
  watchSchedules(name, signal);
}
