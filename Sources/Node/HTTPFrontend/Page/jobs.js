// The jobs of a queue: the lists of dead, retrying and running ones, the look-up, and the dialog of one job.
import { command } from "./command.js";
import { cancel, jobName, redrive } from "./queue-actions.js";
import { openRecord, preview } from "./record.js";
import { call, poll, refusal } from "./server.js";
import { $, ago, duration, fill, number, put, putAll, settle, timeText } from "./view.js";

/** Each job comes with its whole record, so a page is short. */
const ROWS = 20;
const PREVIEW_LENGTH = 200;
const LISTS = {
  dead: { state: "JOB_DEAD", about: "Dead jobs stay until they are redriven or discarded." },
  retrying: { state: "JOB_DELAYED", about: "Retrying jobs have run before, and wait for another attempt." },
  running: { state: "JOB_RUNNING", about: "Running jobs are leased to a worker." },
};

/** A JobInfo whose record has the form that the streams give it. */
function jobOf({ offset = 0, attempts = 0, record, ...rest }) {
  const { value = "", key, headers = [], hasNullValue, timestampUnixNano } = record ?? {};
  const whole = { value, hasNullValue, key: key && { value: key }, headers: headers.map((header) => ({ name: "", value: "", ...header })) };
  return { ...rest, offset: +offset, attempts, added: timestampUnixNano, record: record && whole };
}

const since = (nanoseconds) => (nanoseconds ? ago(new Date(nanoseconds / 1e6).toISOString()) : "");
const until = (nanoseconds) => (nanoseconds / 1e6 > Date.now() ? `in ${duration(nanoseconds / 1e6 - Date.now())}` : since(nanoseconds));
const moment = (nanoseconds) => nanoseconds && `${timeText(nanoseconds)}, ${until(nanoseconds)}`;
const start = (text = "") => (text.length > PREVIEW_LENGTH ? `${text.slice(0, PREVIEW_LENGTH)}…` : text);

function actions(queue, job) {
  if (job.state !== "JOB_DEAD") return job.record ? [{ text: "Cancel the job", action: () => cancel(queue, job) }] : [];
  return [
    { text: "Discard", action: () => redrive(queue, { job, discard: true }) }, { text: "Redrive", kind: "primary", action: () => redrive(queue, { job }) },
  ];
}

function openJob(queue, job) {
  const { offset, attempts, error, worker, added, dueUnixNano: due, changedUnixNano: changed } = job;
  openRecord(queue, job.record, actions(queue, job), `${queue}, ${jobName(job)}`, [
    ["State", { text: String(job.state).replace("JOB_", "").toLowerCase(), kind: job.state === "JOB_DEAD" ? "bad strong" : "" }],
    ["Outcome", job.state === "JOB_FINISHED" && "It was handled, cancelled or discarded, or it was a duplicate and never ran."], ["Offset", job.id && String(offset)], ["Worker", worker],
    ["Added", moment(added)], ["Due", moment(due)], ["Failed attempts", job.state !== "JOB_FINISHED" && number(attempts)],
    [job.record ? "Last attempt ended" : "Ended", moment(changed)], ["Last error", error && { text: error, kind: "bad" }],
  ]);
}

function row(queue, job) {
  const { offset, id, attempts, error, worker = "", record } = job;
  return [
    { text: id ?? `offset ${offset}`, title: `Show the ${jobName(job)}`, action: () => openJob(queue, job) }, number(attempts),
    since(job.changedUnixNano), until(job.dueUnixNano), { text: worker, title: worker },
    { text: start(error), title: error, kind: "bad" }, record ? preview(record, "text", PREVIEW_LENGTH) : "",
  ];
}

/** The request for the job that the form names, and its command. */
function wanted(queue) {
  const text = $("job-name").value;
  if ($("job-by").value === "id") return [{ queue, id: text }, command("queue job", [queue, text])];
  const offset = text.trim().replaceAll(",", "");
  if (!/^\d{1,15}$/.test(offset)) throw refusal("an offset is a number, such as 5000");
  return [{ queue, offset }, command("queue job", [queue], { offset })];
}

async function lookUp(queue, signal) {
  const say = (...parts) => signal.aborted || putAll($("job-result"), parts.filter(Boolean), (place) => (place ? "code" : "span"));
  let [request, same] = [null, ""];
  say("Looking…");
  try {
    [request, same] = wanted(queue);
    const job = jobOf(await call("Queues/GetJob", request));
    say();
    if (!signal.aborted) openJob(queue, job);
  } catch (error) {
    say({ text: `No job: ${error.message}.`, kind: "bad" }, same);
  }
}

export function watchJobs(queue, signal) {
  /** `starts` has the first offset of each page up to the one that is shown. `next` is that of the following page. */
  let [list, starts, next] = ["dead", [0], 0];
  function turnTo(...place) {
    [list, starts] = place;
    $("jobs-previous").disabled = $("jobs-next").disabled = true;
    refresh();
  }
  function show({ jobs = [], more }) {
    if (!jobs.length && starts.length > 1) return turnTo(list, starts.slice(0, -1));
    next = +(jobs.at(-1)?.offset ?? 0) + 1;
    [$("jobs-previous").disabled, $("jobs-next").disabled, $("jobs-pager").hidden] = [starts.length === 1, !more, starts.length === 1 && !more];
    [$("jobs").className, $("jobs").parentElement.dataset.none] = [list, `No ${list} jobs.`];
    put($("jobs-page"), `Page ${number(starts.length)}`);
    put($("jobs-note"), LISTS[list].about);
    fill($("jobs"), jobs.map((job) => row(queue, jobOf(job))));
    settle($("jobs"));
  }
  const get = (signal) => call("Queues/ListJobs", { queue, state: LISTS[list].state, fromOffset: starts.at(-1), limit: ROWS }, signal);
  const refresh = poll({ get, signal }, show, (error) => settle($("jobs"), error, command("queue jobs", [queue], { state: list })));
  $("jobs-list").reset();
  $("jobs-list").onchange = ({ target }) => turnTo(target.value, [0]);
  $("jobs-previous").onclick = () => turnTo(list, starts.slice(0, -1));
  $("jobs-next").onclick = () => turnTo(list, [...starts, next]);
  $("job").reset();
  $("job").onsubmit = (event) => {
    event.preventDefault();
    lookUp(queue, signal);
  };
}
