// The dialogs that change a queue, its jobs and its schedules. A job is named by its offset, because a later one may have its id.
import { act, requireRights } from "./action.js";
import { command } from "./command.js";
import { bytesOf } from "./record.js";
import { base64, call, refusal, steps, wholeList } from "./server.js";
import { header } from "./topic-actions.js";
import { TIME_UNITS, exact, moment, plural } from "./view.js";

const CHANGES = {
  Retry: { state: "retrying", will: "retry", done: "Retried", about: "A retried job is due at once, and keeps its count of failed attempts." },
  Redrive: { state: "dead", will: "redrive", done: "Redriven", about: "A redriven job is ready at once, with a new set of attempts. Repair the handler first." },
  Discard: { state: "dead", will: "permanently delete", done: "Discarded", isLoss: true, about: "A discarded job is deleted with its record." },
  Purge: {
    state: "unfinished", will: "permanently delete", done: "Purged", isLoss: true,
    about: "Purged jobs are deleted, and their ids are free again. Workers stop running ones if they can. Later jobs, workers, settings and schedules stay.",
  },
};

export const jobName = ({ id, offset }) => (id ? `job “${id}”` : `job at offset ${offset}`);
export const listSchedules = async (queue, signal) =>
  (await wholeList("Queues/ListSchedules", "schedules", ({ schedule }) => schedule.name, signal, { queue })).items;

export function setPaused(queue, pause) {
  const verb = pause ? "Pause" : "Resume";
  act({
    title: `${verb} ${queue}`, verb, needs: [["configure", queue]],
    about: pause ? "Workers finish their running jobs, and get no more until you resume the queue. Producers can still add jobs." : "Workers get jobs again.",
    plan: () => ({
      command: command(`queue ${verb.toLowerCase()}`, [queue]),
      run: () => call("Queues/UpdateQueue", { queue, config: { paused: pause ? "TOGGLE_ON" : "TOGGLE_OFF" } }).then(() => `${queue} is ${pause ? "paused" : "resumed"}.`),
    }),
  });
}

function planChange(queue, verb, { job, error, listed, state }) {
  const { will, done, isLoss } = CHANGES[verb];
  const kind = state || CHANGES[verb].state;
  const request = { queue, action: `JOB_${verb.toUpperCase()}`, all: !job, offsets: job && [job.offset], error, state: state ? `JOB_${state.toUpperCase()}` : null };
  const which = (count) => (job ? `the ${jobName(job)}` : plural(count, `${kind} job`));
  const none = () => refusal(job ? `the ${jobName(job)} is no longer ${kind === "dead" ? kind : "delayed"}`
    : `${queue} has no ${kind} jobs${error ? " with this error" : ""}${verb === "Retry" ? " that are not due already" : ""}`);
  async function walk(dryRun, scope, report) {
    let count = 0;
    try {
      for await (const step of steps("Queues/ChangeJobs", { ...request, dryRun, scope })) {
        count += +(step.count ?? 0);
        if (!step.more) return { count, scope: step.scope };
        report(`${dryRun ? "Counted" : done} so far: ${which(count)}. Cancel stops it.`);
      }
    } catch (failure) {
      throw Object.assign(failure, { done: count && !dryRun && `${done} so far: at least ${which(count)} of ${queue}.` });
    }
  }
  async function preview(report) {
    const { count, scope } = await walk(true, null, report);
    if (!count) throw none();
    const surplus = count > listed ? " That is more than its row shows: more jobs have failed." : "";
    return { text: `This will ${will} ${which(count)} of ${queue}${error ? `, with the error “${error}”` : ""}.${surplus}`, isLoss, scope };
  }
  async function run(previewed, report) {
    // The preview's scope keeps the jobs that were added, or have changed their state, since.
    const { count } = await walk(false, previewed.scope, report);
    if (!count) throw none();
    return `${done}: ${which(count)} of ${queue}.`;
  }
  const flags = { all: !job && !error && verb !== "Purge", error, state, offset: job?.offset };
  return { command: command(`queue ${verb.toLowerCase()}`, [queue], flags), preview, run };
}

/** Makes one of the CHANGES to all jobs, one `job`, or those whose `error` has a text. `listed` is how many the viewer expects. */
export function changeJobs(queue, verb, chosen = {}) {
  const { state, isLoss, about } = CHANGES[verb];
  const states = [["", "all unfinished"], ["ready", "ready"], ...["delayed", "retrying", "running", "dead"].map((each) => [each, each])];
  act({
    title: `${verb} ${chosen.job ? "a job" : chosen.error ? `${state} jobs with one error` : verb === "Purge" ? queue : `all ${state} jobs`}`,
    verb, about, needs: [[isLoss ? "truncate" : "work", queue]], fields: verb === "Purge" ? [{ name: "state", label: "Jobs", choices: states }] : [],
    plan: (values) => planChange(queue, verb, { ...chosen, ...values }),
  });
}

export function cancel(queue, job) {
  const { offset } = job;
  const hasEnded = () => refusal(`the ${jobName(job)} has already ended`);
  async function preview() {
    const now = await call("Queues/GetJob", { queue, offset });
    if (!now.record) throw hasEnded();
    const running = now.state === "JOB_RUNNING" ? " It is running: its worker stops it if it can, and its outputs are not stored." : "";
    return { text: `${queue} will delete the ${jobName(job)}.${running}`, isLoss: true };
  }
  async function run() {
    const now = await call("Queues/CancelJob", { queue, offset });
    if (now.state !== "JOB_CANCELLED") throw hasEnded();
    return `The ${jobName(job)} of ${queue} is cancelled.`;
  }
  act({
    title: "Cancel a job", verb: "Delete the job", needs: [["truncate", queue]], about: "A cancelled job is deleted with its record, and its id is free again.",
    plan: () => ({ command: command("queue cancel", [queue], { offset }), preview, run }),
  });
}

/** The Schedule that the fields describe, and its flags. */
function readSchedule({ name, kind, cron, zone, every, value, headers }) {
  const lines = headers.split("\n").filter(Boolean);
  const job = { name: name.trim(), value: base64(value), headers: Object.fromEntries(lines.map(header)) };
  if (!job.name || !(kind === "cron" ? cron : every).trim()) throw refusal("enter a name and the times");
  if (Object.keys(job.headers).length < lines.length) throw refusal("the headers of a schedule need different names");
  const timing = { cron: cron.trim(), zone: zone.trim() || "UTC" };
  if (kind === "cron") return [{ ...job, ...timing }, { ...timing, header: lines }];
  const [, count, unit] = every.trim().match(/^(\d+) ?([dhms])$/) ?? [];
  const everySeconds = (count * TIME_UNITS[unit]) / 1000;
  if (!everySeconds) throw refusal("an interval is a whole amount above 0, such as 30s, 10m, 2h or 1d");
  return [{ ...job, everySeconds }, { every: count + unit, header: lines }];
}

/** Adds a schedule, or changes `old`. */
export function setSchedule(queue, old = {}) {
  const { name = "", cron = "", zone = "", everySeconds, value = "", headers = {} } = old;
  const text = new TextDecoder().decode(bytesOf({ value }));
  const isText = base64(text.replaceAll("\r", "")) === value && !Object.entries(headers).some(([key, each]) => /[=\r\n]/.test(key) || /[\r\n]/.test(each));
  const when = (wanted) => ({ kind }) => kind === wanted;
  function plan(values) {
    if (!isText) throw refusal("its value or headers have bytes that this form would change; use a client library");
    const [schedule, flags] = readSchedule(values);
    // The form of a new schedule has not shown what one with its name would lose.
    const request = { queue, schedule, mayClearValue: !!name, mayClearHeaders: !!name };
    flags["no-headers"] = Object.keys(headers).length > 0 && !flags.header.length;
    async function preview() {
      // Without one of these rights, the form lacks the old value and headers, and would erase them.
      if (name) await requireRights([["work", queue]]).catch(() => requireRights([["consume", queue]]));
      const { changed, nextUnixSeconds = [] } = await call("Queues/SetSchedule", { ...request, dryRun: true });
      const exists = (await listSchedules(queue)).some((each) => each.schedule.name === schedule.name);
      const effect = !changed ? "This changes nothing." : `This ${exists ? "replaces the" : "adds the"} schedule ${schedule.name}.`;
      return { text: [`${effect} Its next times:`, ...nextUnixSeconds.map((time) => moment(time * 1e9))].join("\n"), isLoss: changed && exists && !name };
    }
    const run = () => call("Queues/SetSchedule", request).then(() => `The schedule ${schedule.name} is set.`);
    return { command: command("queue schedule set", [queue, schedule.name, values.value], flags), preview, run };
  }
  act({
    title: name ? `Schedule ${name}` : "Add a schedule", verb: "Set", needs: [["configure", queue], ["produce", queue]], plan,
    about: `At each of its times, it adds a job to ${queue}, unless its last job is still ready or running.`,
    fields: [
      { name: "name", label: "Name", value: name, readOnly: !!name },
      { name: "kind", label: "Times", choices: [["cron", "by a cron expression"], ["every", "at an interval"]], value: everySeconds ? "every" : "cron" },
      { name: "cron", label: "Cron", value: cron, hint: "such as 0 3 * * mon-fri, or @daily", when: when("cron") },
      { name: "zone", label: "Time zone", value: zone, placeholder: "UTC", hint: "such as Europe/Berlin", when: when("cron") },
      { name: "every", label: "Every", value: everySeconds ? exact(everySeconds * 1000, TIME_UNITS) : "", hint: "such as 10m", when: when("every") },
      { name: "value", label: "Value", rows: 3, value: text },
      { name: "headers", label: "Headers", rows: 2, placeholder: "name=value", value: Object.entries(headers).map((pair) => pair.join("=")).join("\n") },
    ],
  });
}

export function runSchedule(queue, name) {
  async function run() {
    const { changed, lastOffset } = await call("Queues/RunSchedule", { queue, name });
    if (!changed) throw refusal(`its job at offset ${lastOffset} is still ready or running`);
    return `The job of ${name} is ready, at offset ${lastOffset}.`;
  }
  act({
    title: `Run ${name} now`, verb: "Run", needs: [["produce", queue]], about: `This adds the schedule’s job to ${queue}. Its next times stay.`,
    plan: () => ({ command: command("queue schedule run", [queue, name]), run }),
  });
}

export function deleteSchedule(queue, name) {
  const preview = () => ({ text: `This will permanently delete the schedule ${name} of ${queue}.`, isLoss: true });
  const run = () => call("Queues/DeleteSchedule", { queue, name }).then(() => `The schedule ${name} is deleted.`);
  act({
    title: "Delete a schedule", verb: "Delete", needs: [["configure", queue], ["produce", queue]], about: "The jobs that it has added stay.",
    plan: () => ({ command: command("queue schedule delete", [queue, name]), preview, run }),
  });
}
