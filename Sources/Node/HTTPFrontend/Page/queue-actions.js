// Pause a queue; redrive, discard and cancel its jobs. A job is named by its offset, because a later one may have its id.
import { act } from "./action.js";
import { command } from "./command.js";
import { call, refusal } from "./server.js";
import { plural } from "./view.js";

export const jobName = ({ id, offset }) => (id ? `job “${id}”` : `job at offset ${offset}`);
const deadCount = async (queue) => +((await call("Queues/DescribeQueue", { queue })).dead ?? 0);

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

/** Redrives or discards all dead jobs, or only `job`. */
export function redrive(queue, { discard = false, job } = {}) {
  const [verb, all] = [discard ? "Discard" : "Redrive", !job];
  const which = (count) => (all ? plural(count, "dead job") : `the ${jobName(job)}`);
  async function preview() {
    const dead = all ? await deadCount(queue) : 1;
    if (!dead) throw refusal(`${queue} has no dead jobs any more`);
    return { text: `${queue} will ${discard ? "never " : ""}run ${which(dead)} again.`, isLoss: discard, dead };
  }
  async function run({ dead }) {
    if (discard && all && (await deadCount(queue)) !== dead) throw refusal("the number of dead jobs has changed since the preview");
    const { count = 0 } = await call("Queues/RedriveJobs", { queue, all, offsets: all ? [] : [job.offset], discard });
    return `${discard ? "Discarded" : "Redriven"}: ${which(+count)} of ${queue}.`;
  }
  act({
    title: `${verb} ${all ? "all dead jobs" : "a dead job"}`, verb, needs: [[discard ? "truncate" : "work", queue]],
    about: discard ? "A discarded job is deleted with its record." : "A redriven job is ready at once, with a new set of attempts. Repair the handler first.",
    plan: () => ({ command: command(`queue ${verb.toLowerCase()}`, [queue], { all, offset: job?.offset }), preview, run }),
  });
}

export function cancel(queue, job) {
  const { offset } = job;
  const hasEnded = () => refusal(`the ${jobName(job)} has already ended`);
  async function preview() {
    const now = await call("Queues/GetJob", { queue, offset });
    if (!now.record) throw hasEnded();
    const running = now.state === "JOB_RUNNING" ? " It is running: its worker is not stopped, but its outputs are not stored." : "";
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
