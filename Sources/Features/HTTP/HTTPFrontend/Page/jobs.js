// The jobs of a queue: their lists, their errors, the look-up, and the dialog of one job.
import { command } from "./command.js";
import { localTable } from "./lists.js";
import { cancel, changeJobs, jobName } from "./queue-actions.js";
import { openRecord, preview } from "./record.js";
import { call, poll, refusal, steps } from "./server.js";
import { $, fill, moment, number, plural, put, putAll, settle, since, sum, until } from "./view.js";

/** Each job comes with its whole record, so a page is short. */
const ROWS = 20;
const ERROR_ROWS = 5;
const PREVIEW_LENGTH = 200;
const LISTS = {
  dead: { state: "JOB_DEAD", verbs: ["Discard", "Redrive"], about: "Dead jobs stay until they are redriven or discarded." },
  retrying: { state: "JOB_DELAYED", verbs: ["Retry"], about: "Retrying jobs have run before, and wait for another attempt." },
  running: { state: "JOB_RUNNING", about: "Running jobs are leased to a worker." },
  upcoming: { state: "JOB_DELAYED", upcoming: true, about: `The next ${ROWS} delayed or retrying jobs, by due time.` },
};

/** A JobInfo whose record has the form that the streams give it. */
function jobOf({ offset = 0, attempts = 0, record, ...rest }) {
  const { value = "", key, headers = [], hasNullValue, timestampUnixNano } = record ?? {};
  const whole = { value, hasNullValue, key: key && { value: key }, headers: headers.map((header) => ({ name: "", value: "", ...header })) };
  return { ...rest, offset: +offset, attempts, added: timestampUnixNano, record: record && whole };
}

const start = (text = "") => (text.length > PREVIEW_LENGTH ? `${text.slice(0, PREVIEW_LENGTH)}…` : text);

function actions(queue, job) {
  const button = (verb, kind) => ({ text: verb, kind, action: () => changeJobs(queue, verb, { job }) });
  if (job.state === "JOB_DEAD") return [button("Discard"), button("Redrive", "primary")];
  const retry = job.state === "JOB_DELAYED" ? [{ ...button("Retry", "primary"), text: "Run now" }] : [];
  return job.record ? [{ text: "Cancel the job", action: () => cancel(queue, job) }, ...retry] : [];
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

/** A search by error may need many requests to fill a page. */
async function jobsPage(request, signal) {
  const page = { jobs: [], more: true, next: request.fromOffset };
  while (page.more && page.jobs.length < ROWS) {
    const { jobs = [], more, nextOffset, filtered } = await call("Queues/ListJobs", { ...request, fromOffset: page.next, limit: ROWS - page.jobs.length }, signal);
    if ((request.error || request.upcoming) && !filtered) throw new Error("the leader is too old for this list");
    Object.assign(page, { jobs: [...page.jobs, ...jobs], more: more && !request.upcoming, next: nextOffset ?? +(jobs.at(-1)?.offset ?? 0) + 1 });
  }
  return page;
}

function errorRow(queue, { line, dead, retrying }) {
  // An empty text would choose all jobs.
  const button = (verb, listed) => (line && listed ? { text: verb, kind: "act", action: () => changeJobs(queue, verb, { error: line, listed }) } : "");
  function action() {
    $("jobs-list").elements.list.value = dead ? "dead" : "retrying";
    $("jobs-error").value = line;
    $("jobs-list").requestSubmit();
    $("jobs-list").scrollIntoView();
  }
  return [
    line ? { text: start(line), title: line, action } : { text: "(no first line)", kind: "soft" },
    number(dead), button("Redrive", dead), button("Discard", dead), number(retrying), button("Retry", retrying),
  ];
}

/** Each count reads all failed jobs, so it is repeated seldom. The first one shows its progress. */
export function watchErrors(queue, signal) {
  const table = localTable("errors", (kind) => errorRow(queue, kind), undefined, ERROR_ROWS);
  const total = ({ dead, retrying }) => dead + retrying;
  let hasCounted = false;
  function show(kinds) {
    const sorted = [...kinds.values()].sort((one, other) => total(other) - total(one));
    table(sorted, ` in ${plural(sum(sorted, total), "job")}${hasCounted ? `, counted at ${new Date().toLocaleTimeString()}` : " so far…"}`);
    settle($("errors"));
  }
  async function get(signal) {
    const kinds = new Map();
    for await (const { errors = [], more } of steps("Queues/ListJobErrors", { queue }, signal)) {
      for (const { line = "", dead = 0, retrying = 0 } of errors) {
        const known = kinds.get(line) ?? { dead: 0, retrying: 0 };
        kinds.set(line, { line, dead: known.dead + +dead, retrying: known.retrying + +retrying });
      }
      if (more && !hasCounted) show(kinds);
    }
    hasCounted = true;
    return kinds;
  }
  poll({ get, signal, every: 3000, patience: 600e3 }, show, (error) => settle($("errors"), error));
}

export function watchJobs(queue, signal) {
  /** `starts` has the first offset of each page up to the one that is shown. `next` is that of the following page. */
  let [list, starts, next] = ["dead", [0], 0];
  let error = "";
  function turnTo(...place) {
    [list, starts] = place;
    $("jobs-previous").disabled = $("jobs-next").disabled = true;
    refresh();
  }
  function choose(event) {
    event.preventDefault();
    const chosen = $("jobs-list").elements.list.value;
    const text = LISTS[chosen].upcoming ? "" : $("jobs-error").value;
    if (chosen === list && text === error) return;
    error = text;
    fill($("jobs"), []);
    putAll($("jobs-actions"), []);
    $("jobs").parentElement.dataset.none = "Looking…";
    turnTo(chosen, [0]);
  }
  function show({ jobs, more, next: following }) {
    if (!jobs.length && starts.length > 1) return turnTo(list, starts.slice(0, -1));
    next = following;
    [$("jobs-previous").disabled, $("jobs-next").disabled, $("jobs-pager").hidden] = [starts.length === 1, !more, starts.length === 1 && !more];
    [$("jobs").className, $("jobs").parentElement.dataset.none] = [list, `No ${list} jobs${error && " with this error"}.`];
    put($("jobs-page"), `Page ${number(starts.length)}`);
    put($("jobs-note"), LISTS[list].about);
    const verbs = (error && jobs.length && LISTS[list].verbs) || [];
    putAll($("jobs-actions"), verbs.map((verb) => ({ text: `${verb} matching`, action: () => changeJobs(queue, verb, { error }) })));
    fill($("jobs"), jobs.map((job) => row(queue, jobOf(job))));
    settle($("jobs"));
  }
  const get = (signal) => jobsPage({ queue, state: LISTS[list].state, upcoming: LISTS[list].upcoming, error, fromOffset: starts.at(-1) }, signal);
  const refresh = poll({ get, signal }, show, (failure) =>
    settle($("jobs"), failure, command("queue jobs", [queue], LISTS[list].upcoming ? { upcoming: true } : { state: list, error })));
  $("jobs-list").reset();
  $("jobs-list").onchange = $("jobs-list").onsubmit = choose;
  $("jobs-error").oninput = (event) => event.target.value || choose(event);
  $("jobs-previous").onclick = () => turnTo(list, starts.slice(0, -1));
  $("jobs-next").onclick = () => turnTo(list, [...starts, next]);
  $("job").reset();
  $("job").onsubmit = (event) => {
    event.preventDefault();
    lookUp(queue, signal);
  };
}
