"""Retries, purges, errors and upcoming jobs: over gRPC and HTTP, in the Python library and on the command line.

on_call.py [CHECK ...]
"""

import concurrent.futures
import functools
import json
import os
import pty
import string
import subprocess
import sys
import threading

from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients import connectcalls, pythonlibrary, stubs
from harness.clients.pythonlibrary import raises
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas, rawtransactions
from harness.security.passwords import reason
from harness.workers.queueworkers import Queue, done, end_after_crash, failed, record, rejected, values

check = checks.Checks()
HOUR_MS = 3_600_000
ERRORS = ["connect to 10.0.0.{}:5432: refused\n  at db.py line 7", "user {} not found", "timeout after {} ms"]


def ask(cluster, *words, **options):
    return json.loads(cluster.client("queue", *words, "-o", "json", **options))


def fail_all(queue, count, result):
    worker, results = queue.worker(), []
    while count:
        jobs = worker.take(results, max=min(count, 1_000))
        results = list(map(result, jobs))
        count -= len(jobs)
    worker.ask(results, leave=True)


def after_outage(cluster):
    """Has 12 jobs with the three errors in turn. The first six are dead, and the others retrying."""
    queue = Queue(cluster, retry_delay_ms=HOUR_MS)
    queue.add(*(record(b"job", id=f"j{number}") for number in range(12)))
    fail_all(queue, 12,
             lambda job: (rejected if job.offset < 6 else failed)(job, ERRORS[job.offset % 3].format(100 + job.offset)))
    return queue


def in_each_state(cluster):
    """Returns the queue, and the worker of its running job. Each job's id is its state."""
    queue = Queue(cluster, retry_delay_ms=HOUR_MS)
    queue.add(*(record(b"job", id=state) for state in ("handled", "dead", "retrying", "running")))
    worker = queue.worker()
    handled, dead, retrying = worker.take(max=3)
    worker.take([done(handled), rejected(dead), failed(retrying)])
    queue.add(record(b"job", id="ready"), record(b"job", id="delayed", delay="2h"))
    return queue, worker


@check
def one_kind_of_error_is_brought_back_from_the_command_line(cluster):
    queue = after_outage(cluster)
    lines = ["connect to #.#.#.#:#: refused", "timeout after # ms", "user # not found"]
    errors = ask(cluster, "errors", queue.name)["errors"]
    equal([(each["line"], each["dead"], each["retrying"]) for each in errors], [(line, 2, 2) for line in lines])
    equal([each["exampleOffset"] % 3 for each in errors], [0, 2, 1])
    equal(cluster.client("queue", "errors", queue.name, "-n", "1", says="use -n 3").split(),
          f"DEAD RETRYING ERROR 2 2 {lines[0]}".encode().split())
    for words, offsets in (([lines[0]], [0, 3]), (["db.py", "--state", "retrying"], [6, 9]), (["user 104"], [4]), (["none"], [])):
        equal([job["offset"] for job in ask(cluster, "jobs", queue.name, "--error", *words)["jobs"]], offsets)
    cluster.client("queue", "redrive", queue.name, "--error", "Refused", "--dry-run", says="case-sensitive")
    cluster.client("queue", "retry", queue.name, "--offset", "0", "--yes", says="`queue redrive`")
    cluster.client("queue", "retry", queue.name, "--all", code=64, says="retry 6 retrying jobs")
    for flag in "--dry-run", "--yes":
        equal(queue.counts(), {"dead": 6, "delayed": 6})
        equal([ask(cluster, verb, queue.name, "--error", text, flag) for verb, text in
               (("retry", lines[0]), ("redrive", lines[0]), ("discard", "user 101"))],
              [{"retried": 2}, {"redriven": 2}, {"discarded": 1}])
    equal((queue.job(offset=6).error, queue.counts()), (ERRORS[0].format(106), {"ready": 4, "delayed": 4, "dead": 3}))
    equal(ask(cluster, "errors", queue.name)["errors"][-1]["dead"], 0, "redriven jobs have no error")
    equal(sorted((job.offset, job.attempt) for job in queue.worker().take(max=9)), [(0, 1), (3, 1), (6, 2), (9, 2)])
    equal(ask(cluster, "retry", queue.name, "--all", "--yes"), {"retried": 4})


@check
def a_retry_by_name_takes_a_delayed_job_and_upcoming_jobs_come_by_due_time(cluster):
    queue, _ = in_each_state(cluster)
    queue.add(record(b"job", id="soon", delay="10m"), record(b"job", id="cancelled", delay="20m"))
    queue.cancel(id="cancelled")

    def upcoming(*words):
        return [job["id"] for job in ask(cluster, "jobs", queue.name, "--upcoming", *words)["jobs"]]
    equal((upcoming(), upcoming("-n", "1")), (["soon", "retrying", "delayed"], ["soon"]))
    equal([job.id for job in queue.jobs(pb.JOB_DELAYED).jobs], ["retrying"])
    equal(reason(lambda: queue.change(pb.JOB_RETRY, ids=["delayed", "unknown"])), "JOB_NOT_FOUND")
    names = ["handled", "dead", "running", "ready", "delayed", "retrying", "--offset", "5"]
    equal([ask(cluster, "retry", queue.name, *names, flag)["retried"] for flag in ("--dry-run", "--yes", "--yes")], [2, 2, 0])
    equal((upcoming(), queue.counts()), (["soon"], {"ready": 3, "delayed": 1, "running": 1, "dead": 1}))
    equal({job.id: job.attempt for job in queue.worker().take(max=9)}, {"ready": 1, "delayed": 1, "retrying": 2})


@check
def a_purge_takes_one_state_or_all_and_frees_only_their_ids(cluster):
    states = {"ready": ["ready"], "delayed": ["delayed"], "retrying": ["retrying"], "running": ["running"],
              "dead": ["dead"], None: ["dead", "retrying", "running", "ready", "delayed"]}
    with pythonlibrary.client(cluster) as library:
        for state, ids in states.items():
            queue, worker = in_each_state(cluster)
            equal([library.purge_queue(queue.name, state, dry_run=dry) for dry in (True, False, False)], [len(ids), len(ids), 0])
            equal([name for name in ("handled", *states[None]) if not library.job(queue.name, name)], ids)
            lost = worker.ask([done(worker.jobs[0], (queue.out, b"output"))], leave=True).not_accepted
            equal((lost, queue.outputs()), ([3], []) if "running" in ids else ([], [b"output"]))
    equal((queue.counts(), queue.info().bytes), ({}, 0))
    queue.add(*(record(b"again", id=name) for name in ("handled", *states[None])))
    equal((queue.counts(), queue.info().duplicates), ({"ready": 5}, 1))


@check
def a_purge_in_steps_outlasts_its_leader_and_spares_later_jobs(cluster):
    queue = Queue(cluster)
    for number in range(12):
        queue.add(*(record(bytes(700_000), id=f"{number}-{part}") for part in range(3)))
    first = queue.call("ChangeJobs", pb.ChangeJobsRequest, action=pb.JOB_PURGE, all=True, scope=scope_of(queue, pb.JOB_PURGE))
    true(first.more and 0 < first.count < 36, f"the first step is {first}")
    queue.add(record(b"later", id="0-0"))
    leader = cluster.leader()
    cluster.lead(next(node for node in cluster.nodes if node is not leader))
    cluster.await_followers()
    equal(queue.counts(), {"ready": 37 - first.count})
    steps = []
    with pythonlibrary.client(cluster) as library:
        equal(library.purge_queue(queue.name, dry_run=True, progress=steps.append), 37 - first.count)
    equal(steps[-1], 37 - first.count)
    rest = {"position": first.position, "scope": first.scope}
    equal([queue.change(pb.JOB_PURGE, **rest) for _ in range(2)], [36 - first.count, 0], "the rest, and its repeat")
    equal(values(queue.worker().take(max=9)), [b"later"])


def confirm(cluster, words, question, meanwhile):
    """Runs a command of `queue` on a terminal, and answers its question after `meanwhile`. Returns its output."""
    root, (keyboard, terminal) = cluster.root, pty.openpty()
    with subprocess.Popen([servers.program("distlog-client"), "--servers", cluster.addresses(), "--ca", root.ca, "--cert",
                           root.certificate, "--key", root.key, "--timeout", servers.CLIENT_TIMEOUT, "queue", *words],
                          stdin=terminal, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            expected = f"this will {question} of the queue {words[1]}. Continue?".encode()
            equal(process.stderr.read(len(expected)), expected)
            meanwhile()
            os.write(keyboard, b"y\n")
            return process.communicate(timeout=HANG)[0].decode()
        finally:
            process.kill()
            os.close(keyboard)
            os.close(terminal)


@check
def jobs_that_are_added_while_the_prompt_waits_stay(cluster):
    queue = Queue(cluster)
    queue.add(b"mistake", b"mistake")
    equal(confirm(cluster, ["purge", queue.name], "permanently purge 2 unfinished jobs", lambda: queue.add(b"good")),
          f"purged: 2 unfinished jobs of the queue {queue.name}\n")
    equal(values(queue.worker().take(max=9)), [b"good"])


@check
def jobs_that_fail_while_the_prompt_waits_are_left_alone(cluster):
    for verb, flag, result, question, counts in (
            ("purge", "--state=retrying", failed, "permanently purge 1 retrying job", {"delayed": 100}),
            ("retry", "--all", failed, "retry 1 retrying job", {"ready": 1, "delayed": 100}),
            ("redrive", "--all", rejected, "redrive 1 dead job", {"ready": 1, "dead": 100})):
        queue = Queue(cluster, retry_delay_ms=HOUR_MS)
        queue.add(*[b"job"] * 101)
        fail_all(queue, 1, result)
        confirm(cluster, [verb, queue.name, flag], question, functools.partial(fail_all, queue, 100, result))
        equal(queue.counts(), counts, verb)


@check
def a_purge_spares_jobs_that_have_begun_or_come_due_since_its_dry_run(cluster):
    queue = Queue(cluster)
    queue.add(b"running", b"begins", b"returns", b"ready")
    queue.worker().take()
    scope = scope_of(queue, pb.JOB_PURGE)
    queue.worker().take()
    equal(queue.change(pb.JOB_PURGE, state=pb.JOB_RUNNING, scope=scope), 1)
    worker = queue.worker()
    worker.take()
    queue.add(record(b"comes due", delay="2s"))
    scope = scope_of(queue, pb.JOB_PURGE)
    counted = queue.change(pb.JOB_PURGE, state=pb.JOB_READY, scope=scope, dry_run=True)
    worker.ask(leave=True)
    within(HANG, lambda: queue.counts().get("ready") == 3, "the delay has ended")
    equal(queue.change(pb.JOB_PURGE, state=pb.JOB_READY, scope=scope), counted)
    equal([queue.job(offset=offset).state for offset in range(4)],
          [pb.JOB_FINISHED, pb.JOB_RUNNING, pb.JOB_READY, pb.JOB_FINISHED])


@check
def a_later_job_with_the_id_that_was_asked_about_is_left_alone(cluster):
    queue = Queue(cluster)

    def add_dead():
        queue.add(record(b"job", id="one"))
        fail_all(queue, 1, rejected)
    add_dead()
    confirm(cluster, ["discard", queue.name, "one"], "permanently discard 1 dead job",
            lambda: (queue.cancel(id="one"), add_dead()))
    equal(queue.counts(), {"dead": 1})


@check
def a_purge_catches_jobs_that_keep_changing(cluster):
    queue, stop = Queue(cluster, retry_delay_ms=1, max_attempts=1_000), threading.Event()
    queue.add(*[b"job"] * 200)

    def work():
        worker = queue.worker()
        while not stop.is_set():
            worker.ask(list(map(failed, worker.jobs)), max=20, wait_ms=100)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(work) for _ in range(3)]
        try:
            within(HANG, lambda: queue.info().failures > 200, "jobs fail again")
            equal((queue.change(pb.JOB_PURGE), queue.counts()), (200, {}))
        finally:
            stop.set()
        for worker in workers:
            worker.result()


@check
def a_purge_names_a_transaction_that_hides_jobs(cluster):
    queue = Queue(cluster)
    queue.add(b"dead", b"before")
    fail_all(queue, 1, rejected)
    with cluster.await_brokers().raw() as kafka:
        producer = rawtransactions.Producer(kafka, queue.name)
        producer.write(b"open")
        queue.add(b"behind")
        cluster.client("queue", "purge", queue.name, "--yes", code=75, says=f'the transaction "{queue.name}" is open')
        equal(queue.change(pb.JOB_PURGE, state=pb.JOB_DEAD), 1)
        producer.abort()
    equal((queue.change(pb.JOB_PURGE), queue.counts()), (2, {}))


@check
def a_purge_that_is_sent_again_spares_later_jobs_and_takes_no_half_of_a_transaction(cluster):
    queue = Queue(cluster)
    queue.add(b"before")
    request = {"action": pb.JOB_PURGE, "all": True, "scope": "new"}
    first = queue.call("ChangeJobs", pb.ChangeJobsRequest, **request)
    with cluster.await_brokers().raw() as kafka:
        producer = rawtransactions.Producer(kafka, queue.name)
        producer.write(b"first half")
        equal(reason(lambda: queue.call("ChangeJobs", pb.ChangeJobsRequest, **request)), "TRANSACTION_OPEN")
        equal(first.count + queue.change(pb.JOB_PURGE, position=first.position, scope=first.scope), 1)
        producer.send(b"second half")
        producer.commit()
    within(HANG, lambda: queue.counts() == {"ready": 2}, "the transaction has ended")
    equal(values(queue.worker().take(max=9)), [b"first half", b"second half"])


def scope_of(queue, action):
    return queue.call("ChangeJobs", pb.ChangeJobsRequest, action=action, all=True, dry_run=True).scope


@check
def a_purge_does_not_go_on_in_a_new_queue_of_the_same_name(cluster):
    queue = Queue(cluster)
    queue.add(b"old", b"old")
    scope = scope_of(queue, pb.JOB_PURGE)
    with pythonlibrary.client(cluster) as library:
        library.delete_queue(queue.name)
        library.create_queue(queue.name)
    queue.add(b"new", b"new", b"new")
    stubs.failure(lambda: queue.change(pb.JOB_PURGE, scope=scope))
    equal(queue.counts(), {"ready": 3})


@check
def a_purge_after_the_dry_run_of_a_new_queue_takes_nothing(cluster):
    queue = Queue(cluster)
    scope = scope_of(queue, pb.JOB_PURGE)
    queue.add(b"later")
    equal((queue.change(pb.JOB_PURGE, scope=scope), queue.counts()), (0, {"ready": 1}))


@check
def a_discard_spares_jobs_that_have_died_since_its_dry_run(cluster):
    queue = Queue(cluster)
    queue.add(*[b"job"] * 5)
    fail_all(queue, 1, rejected)
    scope = scope_of(queue, pb.JOB_DISCARD)
    fail_all(queue, 4, rejected)
    equal(queue.change(pb.JOB_PURGE, state=pb.JOB_DEAD, scope=scope, dry_run=True), 1)
    equal((queue.change(pb.JOB_DISCARD, scope=scope), queue.counts()), (1, {"dead": 4}))


@check
def an_empty_id_names_no_job(cluster):
    queue = after_outage(cluster)
    for call in lambda: queue.change(pb.JOB_DISCARD, ids=[""]), lambda: queue.redrive(ids=[""], discard=True):
        equal(reason(call), "INVALID_ARGUMENT")
    equal(queue.counts(), {"dead": 6, "delayed": 6})


@check
def the_line_of_an_error_that_begins_with_a_blank_one_takes_no_other_jobs(cluster):
    queue, errors = Queue(cluster), ["\nValidationError: 1", "\n", "refused"]
    queue.add(*[b"job"] * len(errors))
    fail_all(queue, len(errors), lambda job: rejected(job, errors[job.offset]))
    lines = [each.line for each in queue.call("ListJobErrors", pb.ListJobErrorsRequest).errors]
    equal([queue.change(pb.JOB_DISCARD, error=line, dry_run=True) for line in lines], [1, 1, 1])


@check
def a_line_of_errors_takes_no_jobs_of_lines_that_contain_it(cluster):
    queue = Queue(cluster)
    errors = ["timeout", "timeout after 5 s", "db: timeout after 7 s", "refused\nafter a timeout", "closed: ", "closed: reset"]
    queue.add(*[b"job"] * len(errors))
    fail_all(queue, len(errors), lambda job: rejected(job, errors[job.offset]))
    for each in ask(cluster, "errors", queue.name)["errors"]:
        equal([job.offset for job in queue.jobs(pb.JOB_DEAD, error=each["line"].strip()).jobs], [each["exampleOffset"]])
        equal(queue.change(pb.JOB_REDRIVE, error=each["line"].strip(), dry_run=True), 1)
    equal(queue.change(pb.JOB_DISCARD, error="imeout", dry_run=True), 4, "a text that is no line")
    equal([ask(cluster, "discard", queue.name, "--error", "timeout after # s", "--yes")["discarded"] for _ in range(2)], [1, 0])
    scope = queue.call("ChangeJobs", pb.ChangeJobsRequest, action=pb.JOB_DISCARD, all=True, error="timeout", scope="new").scope
    equal([queue.change(pb.JOB_DISCARD, error="timeout", scope=scope) for _ in range(2)], [1, 0], "a request, and its repeat")
    equal([job.offset for job in queue.jobs(pb.JOB_DEAD).jobs], [2, 3, 4, 5])


@check
def the_python_library_goes_through_many_errors(cluster):
    """There are more than a response counts, and than it searches."""
    def error(offset):
        return "".join(string.ascii_lowercase[6 + int(digit)] for digit in str(offset % 700)) + ".\n" + "x" * 950
    queue = Queue(cluster, retry_delay_ms=HOUR_MS)
    queue.add(*[b"job"] * 2_100)
    fail_all(queue, 2_100, lambda job: (failed if job.offset == 699 else rejected)(job, error(job.offset)))
    true(queue.call("ListJobErrors", pb.ListJobErrorsRequest).more, "the errors take several responses")
    last = "mpp."
    with pythonlibrary.client(cluster) as library:
        errors = {each.line: (each.dead, each.retrying) for each in library.job_errors(queue.name)}
        equal((errors.pop(last), len(errors), set(errors.values())), ((2, 1), 699, {(3, 0)}))
        equal([job.offset for job in library.jobs(queue.name, error=last)], [1_399, 2_099])
        equal([job.offset for job in library.upcoming_jobs(queue.name)], [699])
        equal([job["offset"] for job in ask(cluster, "jobs", queue.name, "--error", last)["jobs"]], [1_399, 2_099])
        equal({each["dead"] + each["retrying"] for each in ask(cluster, "errors", queue.name, "-n", "700")["errors"]}, {3})
        equal([library.retry_jobs(queue.name, error=last), library.discard_jobs(queue.name, [0, 1], dry_run=True),
               library.redrive_jobs(queue.name, error=last)], [1, 2, 2])
        raises(ValueError, lambda: library.discard_jobs(queue.name, error=""), "empty")
        raises(ValueError, lambda: library.purge_queue(queue.name, ""), "state")
    equal(queue.counts(), {"ready": 3, "dead": 2_097})


@check
def http_has_the_same_methods(cluster):
    queue, caller = after_outage(cluster), connectcalls.Caller(cluster.nodes[0])
    equal(len(caller.call("Queues/ListJobErrors", {"queue": queue.name})["errors"]), 3)
    page = caller.call("Queues/ListJobs", {"queue": queue.name, "state": "JOB_DEAD", "error": "timeout", "limit": 1})
    equal((page["jobs"][0]["offset"], page["filtered"], page["more"]), ("2", True, True))
    purge = {"queue": queue.name, "action": "JOB_PURGE", "all": True}
    for typo in {"dryrun": True}, {"state": "DEAD"}:
        equal(caller.failure("Queues/ChangeJobs", purge | typo)[0], 400)
    equal((caller.call("Queues/ChangeJobs", purge | {"state": "JOB_DEAD"})["count"], queue.counts()), ("6", {"delayed": 6}))


@check
def a_request_that_could_take_more_than_it_says_is_refused(cluster):
    queue = after_outage(cluster)
    for field, action, fields in (
            ("action", 0, {}), ("action", 9, {}), ("all", pb.JOB_PURGE, {"offsets": [1]}),
            ("error", pb.JOB_PURGE, {"error": "user"}),
            ("error", pb.JOB_DISCARD, {"error": "user", "offsets": [0]}), ("state", pb.JOB_DISCARD, {"state": pb.JOB_DEAD}),
            ("state", pb.JOB_PURGE, {"state": pb.JOB_HANDLED}), ("offsets", pb.JOB_RETRY, {"ids": []}),
            ("position", pb.JOB_PURGE, {"position": 3}), ("scope", pb.JOB_PURGE, {"scope": "1.2.3"})):
        message = stubs.failure(lambda action=action, fields=fields: queue.change(action, **fields)).message
        true(message.startswith(f"{field}: "), f"{fields} is refused with {message}")
    equal(reason(lambda: queue.jobs(pb.JOB_DEAD, upcoming=True)), "INVALID_ARGUMENT")
    cluster.client("queue", "discard", queue.name, "--error", "", "--yes", code=1, says="empty")
    for words, says in ((["retry", "j7", "--error", "user", "--yes"], "--error"),
                        (["retry", "--yes"], "--all"), (["purge"], "purge 12 unfinished jobs"),
                        (["purge", "--state", "handled", "--yes"], "retrying"),
                        (["jobs", "--upcoming", "--state", "dead"], "--state")):
        cluster.client("queue", words[0], queue.name, *words[1:], text=b"", code=64, says=says)
    equal(queue.counts(), {"dead": 6, "delayed": 6})


if __name__ == "__main__":
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.Cluster(workspace, flags=()).start_without_timeouts(), only=sys.argv[1:],
                           renew=end_after_crash))
