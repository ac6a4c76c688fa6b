"""`distlog-client queue`, the jobs of `produce`, and the Swift library's worker, with real servers.

    queue_commands.py [CHECK ...]
"""

import base64
import contextlib
import itertools
import json
import os
import shlex
import signal
import subprocess
import sys
import tempfile

from harness import checks, clusters, servers
from harness.checks import equal, next_line, true, within

check = checks.Checks()


def run(cluster, line, *words, **options):
    return cluster.client(*line.split(), *words, **options).decode()


def ask(cluster, line, *words):
    return json.loads(run(cluster, f"{line} -o json", *words))


def counts(cluster, queue, *names):
    found = ask(cluster, f"queue show {queue}")
    return [found[name] for name in names]


def await_counts(cluster, queue, **wanted):
    within(30, lambda: counts(cluster, queue, *wanted) == list(wanted.values()), f"{queue} has {wanted}")


@contextlib.contextmanager
def started(*command, **options):
    with subprocess.Popen(command, stdout=subprocess.PIPE, bufsize=0, start_new_session=True, **options) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def worker(cluster, line, command, **options):
    root = cluster.root
    return started(servers.program("distlog-client"), "--servers", cluster.addresses(), "--ca", root.ca,
                   "--cert", root.certificate, "--key", root.key, "--timeout", servers.CLIENT_TIMEOUT,
                   "queue", "work", *line.split(), "--exec", command, **options)


def lines(process, count):
    return [next_line(process.stdout, "a command's output").strip() for _ in range(count)]


class Scripted:
    """A worker of the Swift library. Tests/Harness/harness/workers/scriptedworkers.py describes its lines."""

    def __init__(self, process):
        self.process, self.call, self.notes = process, None, []

    def _next(self, member):
        while "note" in (line := json.loads(next_line(self.process.stdout, f"the worker's {member}"))):
            self.notes.append(line["note"])
        true(member in line, f"the worker says {line}")
        return line

    def take(self):
        line = self._next("call")
        self.call = line["call"]
        return [record["value"] for record in line["records"]]

    def answer(self, *results):
        self.process.stdin.write(json.dumps({"call": self.call, "results": results}).encode() + b"\n")

    def stop(self):
        self.process.stdin.write(b"{}\n")

    def end(self):
        return self._next("end")["end"].get("reason")


@contextlib.contextmanager
def scripted(cluster, name, **more):
    root = cluster.root
    setup = {"server": cluster.leader().address, "ca": root.ca, "cert": root.certificate, "key": root.key, "group": name, **more}
    with started(servers.program("scripted-worker"), json.dumps(setup), stdin=subprocess.PIPE) as process:
        yield Scripted(process)


@check
def a_queue_is_created_changed_filled_and_deleted(cluster):
    run(cluster, "queue create life --max-jobs 2 --id-window 0")
    run(cluster, "queue create life --if-not-exists --max-jobs 3", code=1, says="differs in its max jobs")
    changed = ask(cluster, "queue set life --max-attempts 7")
    equal([changed[name] for name in ("maxAttempts", "maxJobs", "idWindowMs")], [7, 2, 0])
    equal([ask(cluster, f"queue {verb} life")["paused"] for verb in ("pause", "resume")], [True, False])
    run(cluster, "produce --log life a b")
    run(cluster, "produce --log life c", code=75, says="limit of 2 unfinished jobs")
    equal([(queue["name"], queue["ready"]) for queue in ask(cluster, "queue list li")["queues"]], [("life", 2)])
    true("open,queue" in run(cluster, "log list life"), "`log list` marks the queue")
    run(cluster, "queue delete life", text=b"", code=64, says="2 ready")
    run(cluster, "queue delete life --yes")
    run(cluster, "queue work life --exec true", code=1, says="life")


@check
def produce_gives_jobs_ids_and_times_or_writes_nothing(cluster):
    run(cluster, "queue create timed")
    run(cluster, "log create plain")
    run(cluster, "produce --log absent --id a x", code=1, says="or `queue create`")
    run(cluster, "produce --log plain --delay 1h x", code=12, says="not a queue")
    run(cluster, "produce --log plain --frame json", text=b'{"value":""}\n{"value":"","id":"a"}\n', code=12, says="not a queue")
    run(cluster, "queue delete plain --yes", code=12, says="not a queue")
    equal(ask(cluster, "log show plain")["endOffset"], 0)
    run(cluster, "produce --log timed --id one --batch 1", text=b"a\nb\n", code=64, says="--id names one job")
    run(cluster, "produce --log timed --id one --at 2100-01-01T00:00:00Z", text=b"first\n")
    run(cluster, "produce --log timed --id one second")
    run(cluster, "produce --log timed --frame json --delay 1h",
        text=b'{"value":"","id":"late"}\n{"encoding":"text","value":"","id":"now","delay":0}\n')
    await_counts(cluster, "timed", ready=1, delayed=2, duplicates=1)
    true("duplicate" in run(cluster, "queue job timed --offset 1"), "the text does not say that the job may be a duplicate")
    equal(ask(cluster, "queue job timed --offset 1")["state"], "finished")
    job = ask(cluster, "queue job timed one")
    equal((job["offset"], job["state"], job["due"][:19], base64.b64decode(job["record"]["value"])),
          (0, "delayed", "2100-01-01T00:00:00", b"first"))
    # A server takes an empty id for offset 0.
    run(cluster, "queue cancel timed --yes", "", code=1, says="id is empty")
    run(cluster, "queue cancel timed one --dry-run")
    equal(ask(cluster, "queue cancel timed late --yes")["state"], "cancelled")
    equal(counts(cluster, "timed", "ready", "delayed"), [1, 1])


@check
def produce_refuses_a_duration_as_time_and_a_time_as_duration(cluster):
    run(cluster, "queue create doubtful")
    run(cluster, "produce --log doubtful --at 1200 x", code=64, says="this number means a time before 2001")
    for line in b'{"value":"","delay":1800000000}', b'{"encoding":"text","value":"","delay":1800000000}':
        run(cluster, "produce --log doubtful --frame json", text=line, code=74, says="`delay` is more than 30 years")
    run(cluster, "produce --log doubtful --frame json", text=b'{"value":"","at":600}', code=74, says="before 2001")
    run(cluster, "produce --log doubtful --id words x --delay", "10 minutes")
    run(cluster, "produce --log doubtful --delay 10959d x", code=64, says="--delay is more than 30 years")
    run(cluster, "produce --log doubtful --at 10m x", code=64, says="for a duration, use --delay")
    await_counts(cluster, "doubtful", ready=0, delayed=1)


@check
def each_exception_of_a_command_has_its_line_of_errors(cluster):
    run(cluster, "queue create traced --max-attempts 1")
    for program in "{}[17]", "{}[18]", "1/0":
        run(cluster, "produce --log traced", program)
    with worker(cluster, "traced", f"{sys.executable} -", stderr=subprocess.DEVNULL):
        await_counts(cluster, "traced", dead=3)
    errors = ask(cluster, "queue errors traced")["errors"]
    equal({each["line"]: each["dead"] for each in errors}, {"KeyError: #": 2, "ZeroDivisionError: division by zero": 1})


@check
def a_command_chooses_among_four_outcomes_and_dead_jobs_are_redriven(cluster):
    run(cluster, "queue create four --max-attempts 2 --retry-delay 1ms")
    names = ["$(echo run)", "fails", "later", "never"]
    run(cluster, "produce --log four --frame json",
        text="".join(json.dumps({"encoding": "text", "value": name, "id": name}) + "\n" for name in names).encode())
    command = """v=$(cat); echo "$v|$RECORD_JOB_ID|$RECORD_ATTEMPT"; case $v in fails) echo boom >&2; exit 3;;
        later) echo retry-after 1h > "$RECORD_OUTCOME";; never) echo never-retry > "$RECORD_OUTCOME";; esac"""
    with worker(cluster, "four", command) as one:
        equal(sorted(lines(one, 5)), sorted([f"{name}|{name}|1" for name in names] + ["fails|fails|2"]))
        await_counts(cluster, "four", handled=1, dead=2, delayed=1)
        one.terminate()
        equal(one.wait(checks.HANG), 130, "the exit code of a waiting worker")
    page = ask(cluster, "queue jobs four -n 1")
    equal(([(job["id"], job["error"]) for job in page["jobs"]], page["nextOffset"]),
          ([("fails", "the command exited with code 3: boom")], 3))
    true("later" in run(cluster, "queue jobs four --state retrying"), "the job that was put off is listed")
    refusal = run(cluster, "queue cancel four --yes", names[0], code=12)
    true(refusal.startswith("nothing was cancelled: "), f"a handled job is not cancelled: {refusal}")
    for verb, flag in itertools.product(("redrive", "discard"), ("--dry-run", "--yes")):
        run(cluster, f"queue {verb} four fails later {flag}", code=12, says="not dead")
        run(cluster, f"queue {verb} four typo {flag}", code=1, says='no job with the id "typo"')
        run(cluster, f"queue {verb} typo fails {flag}", code=1, says='no queue "typo"')
    equal(ask(cluster, "queue discard four fails --offset 1 --dry-run"), {"discarded": 1}, "one job under two names")
    run(cluster, "queue discard four --all", text=b"", code=64, says="discard 2 dead jobs")
    equal(ask(cluster, "queue discard four --offset 3 --yes"), {"discarded": 1})
    equal(ask(cluster, "queue redrive four --all --yes"), {"redriven": 1})
    with worker(cluster, "four --batch 9 --format %o:%v", "cat; echo") as one:
        equal(lines(one, 1), ["1:fails"])
    true("free the id" in run(cluster, "queue cancel four never --dry-run"), "a dry run does not say that it frees the id")
    equal(ask(cluster, "queue job four never")["state"], "discarded")
    equal(ask(cluster, "queue cancel four never --yes")["state"], "cancelled")
    run(cluster, "produce --log four --id never --delay 1h again")
    equal([ask(cluster, "queue job four never")[name] for name in ("offset", "state")], [4, "delayed"])


@check
def a_missing_tool_fails_its_job_and_ends_only_a_worker_that_has_never_succeeded(cluster):
    run(cluster, "queue create tools --max-attempts 1")
    for job in "./no-such-tool", "true", "exit 126", 'echo later > "$RECORD_OUTCOME"', "echo last":
        run(cluster, "produce --log tools", job)
    run(cluster, "queue work tools --exec sh", code=78, says="not found")
    with worker(cluster, "tools", "sh") as one:
        equal(lines(one, 1), ["last"])
        await_counts(cluster, "tools", handled=2, dead=3)
    errors = [job["error"] for job in ask(cluster, "queue jobs tools")["jobs"]]
    true(all(cause in error for cause, error in zip(["no-such-tool", "126", '"later"'], errors, strict=True)), f"{errors}")


@check
def a_missing_tool_costs_a_batch_only_one_attempt(cluster):
    run(cluster, "queue create typo --max-attempts 1")
    run(cluster, "produce --log typo", "true", "true", "true", "true")
    run(cluster, "queue work typo --batch 4 --exec ./no-such-command", code=78, says="not found")
    await_counts(cluster, "typo", dead=1, ready=3)
    run(cluster, "produce --log typo", "./no-such-tool")
    with worker(cluster, "typo --batch 4", "sh -e") as one:
        await_counts(cluster, "typo", handled=3, dead=2)
        run(cluster, "produce --log typo", "echo goes on")
        equal(lines(one, 1), ["goes on"])


@check
def the_outcome_file_works_without_inherited_descriptors(cluster):
    reject = 'echo never-retry > "$RECORD_OUTCOME"'
    jobs = [f"import os, subprocess; os.closerange(3, 99); subprocess.run({reject!r}, shell=True, cwd='/', user={user})"
            for user in [None] + [65534] * (os.getuid() == 0)]
    jobs = [f"exec {sys.executable} -c {shlex.quote(job)}" for job in jobs]
    jobs += [f'set -C; {reject}; echo retry-after 1h > "$RECORD_OUTCOME"', "echo never-retry > /dev/fd/19"]
    jobs += [f'rm -rf "${{TMPDIR:?}}"/*; {reject}; exit 0']
    run(cluster, "queue create files")
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        run(cluster, "produce --log files", *jobs)
        with worker(cluster, "files", "sh", env=os.environ | {"TMPDIR": folder}) as one:
            await_counts(cluster, "files", dead=len(jobs))
            one.terminate()
            one.wait(checks.HANG)
        equal(os.listdir(folder), [], "what is left in TMPDIR")
    run(cluster, "produce --log files", reject)
    with worker(cluster, "files", "sh", env=os.environ | {"TMPDIR": folder}):  # which is gone, as in a read-only container
        await_counts(cluster, "files", dead=len(jobs) + 1)


@check
def a_batch_is_halved_until_a_job_fails_alone_and_its_outputs_are_stored_once(cluster):
    run(cluster, "queue create halves --max-attempts 1")
    run(cluster, "log create halves-out")
    run(cluster, "produce --log halves a b c d")
    with scripted(cluster, "halves", batch=4) as one:
        for batch in ("abcd", "ab", "cd", "c", "d"):
            equal(one.take(), list(batch))
            results = [{"outputs": [{"log": "halves-out", "value": value}]} for value in batch]
            one.answer(*([results[0] | {"error": "bad"}] if "c" in batch else results))
        await_counts(cluster, "halves", handled=3, dead=1, failures=1)
        one.stop()
        equal(one.end(), None)
    equal(run(cluster, "cat halves-out").split(), ["a", "b", "d"])


@check
def results_beyond_one_request_come_again_without_an_attempt(cluster):
    run(cluster, "queue create wide")
    run(cluster, "log create wide-out")
    run(cluster, "produce --log wide a b c")
    large = {"outputs": [{"log": "wide-out", "value": "x" * 750_000}] * 2}
    with scripted(cluster, "wide", batch=3) as one:
        for batch in ("abc", "c"):
            equal(one.take(), list(batch))
            one.answer(*[large] * len(batch))
        await_counts(cluster, "wide", handled=3, failures=0)
    equal(ask(cluster, "log show wide-out")["records"], 6)


@check
def outputs_of_groups_and_queues_are_jobs_only_in_a_queue(cluster):
    run(cluster, "queue create next --max-attempts 1")
    run(cluster, "log create source")
    run(cluster, "produce --log source start")
    with scripted(cluster, "starter", logs=["source"]) as member, scripted(cluster, "next") as one:
        equal(member.take(), ["start"])
        member.answer({"outputs": [{"log": "next", "value": "first", "id": "run"}, {"log": "next", "value": "plain"}]})
        equal(one.take(), ["first"])
        one.answer({"outputs": [{"log": "next", "value": "second", "id": "run", "delay": 3600}]})
        equal(one.take(), ["plain"])
        equal([ask(cluster, "queue job next run")[name] for name in ("offset", "state")], [2, "delayed"])
        one.answer({"outputs": [{"log": "source", "value": "lost", "delay": 1}]})
        run(cluster, "produce --log next astray last")
        equal(one.take(), ["astray"])
        one.answer({"outputs": [{"log": "missing", "value": "lost"}]})
        equal(one.take(), ["last"])
    errors = [job["error"] for job in ask(cluster, "queue jobs next")["jobs"]]
    equal([cause in error for cause, error in zip(["not a queue", "missing"], errors, strict=True)], [True] * 2, f"{errors}")
    equal(run(cluster, "cat source"), "start\n")


@check
def a_worker_waits_for_a_full_queue_and_ends_if_a_handler_is_stuck(cluster):
    run(cluster, "queue create feeder")
    run(cluster, "queue create full --max-jobs 1")
    run(cluster, "produce --log full old")
    run(cluster, "produce --log feeder a b")
    with scripted(cluster, "feeder") as one:
        equal(one.take(), ["a"])
        one.answer({"outputs": [{"log": "full", "value": "new"}]})
        true("trying again" in next_line(one.process.stdout, "a note"), "the worker says that it waits")
        run(cluster, "queue cancel full --offset 0 --yes")
        equal((one.take(), run(cluster, "cat full")), (["b"], "new\n"))
        run(cluster, "queue cancel feeder --offset 1 --yes")
        equal(one.end(), "HANDLER_STUCK")


@check
def a_user_gets_the_right_to_work(cluster):
    run(cluster, "user create mailer --work emails")
    run(cluster, "acl check user:mailer work emails")
    run(cluster, "acl revoke user:mailer --work emails")
    run(cluster, "acl check user:mailer work emails", code=10)
    run(cluster, "user delete mailer --yes")


@check
def running_jobs_outlast_the_leader_and_sigterm_costs_no_attempt(cluster):
    run(cluster, "queue create kept --max-attempts 1")
    run(cluster, "produce --log kept a b c d e")
    gate = cluster.workspace.path / "gate"
    os.mkfifo(gate)
    command = f'echo "$(cat)"; read -r _ < {gate}'
    with open(gate, "r+b", buffering=0) as opener, worker(cluster, "kept --concurrency 2 --lease 30m", command) as one:
        equal(sorted(lines(one, 2)), ["a", "b"])
        cluster.leader().kill()
        opener.write(b"\n\n")
        equal(sorted(lines(one, 2)), ["c", "d"])
        opener.write(b"\n")
        equal(lines(one, 1), ["e"])
        os.killpg(one.pid, signal.SIGTERM)
        equal(one.wait(checks.HANG), 130, "exit code")
    cluster.leader()
    equal(counts(cluster, "kept", "handled", "ready", "running", "dead", "failures"), [3, 2, 0, 0, 0])


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(clusters.Cluster(workspace, flags=clusters.CALM).start().await_followers(), only=sys.argv[1:]))
