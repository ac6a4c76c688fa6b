"""The contract of a queue's workers. Each check is a row, and runs against each kind of worker that it names.

    worker_contract.py [CHECK ...] [KIND ...]

All cells run side by side, each with a queue and a worker of its own.
"""

import concurrent.futures
import functools
import os
import signal
import sys
import traceback

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients.stubs import log_pb2 as pb
from harness.workers import directedworkers

PYTHON = ("threads", "asyncio", "processes")
ALL = ("swift", *PYTHON, "exec", "post")
# After a signal. Python's library lets the signal have its usual effect.
EXIT_CODES = {"swift": 0, "command": 0, "processes": 0, "exec": 130, "post": 130}
SHORT_LEASE = 1.5  # for rows that need a renewal or a lease's end; in all others, nothing may wait for one
SIDE_BY_SIDE = 16
check = checks.Checks()
rows = {}


def row(*kinds):
    """Makes a scenario a check, which waits for its cells."""
    def register(scenario):
        @functools.wraps(scenario)
        def collect(cells):
            failures = [f"{kind}: {checks.first_line(cell.exception())}"
                        for kind, cell in cells[scenario.__name__].items() if cell.exception()]
            true(not failures, "; ".join(failures))
        rows[scenario.__name__] = scenario, kinds
        return collect
    return register


def goes_on(cell):
    cell.run("next", "return")
    equal(cell.state("next"), ("handled", 0), "the next job")


def signal_first(cell, number):
    """Returns when the worker has seen the signal: its idle loop has left. The other one must have a job."""
    cell.queue.await_workers(2)
    # A terminal signals the whole group. The commands of --exec would then end by themselves.
    (os.killpg if number == signal.SIGINT and cell.kind != "exec" else os.kill)(cell.process.pid, number)
    cell.queue.await_workers(1)


def warns_once_and_goes_on(cell, cause):
    within(10, lambda: cause in cell.log(), f"the worker warns with {cause!r}")
    goes_on(cell)
    lines = [line for line in cell.log().splitlines() if cause in line]
    equal(len(lines), 1, f"the number of warnings with {cause!r}")


def crash_and_restart(cell, jobs, state, attempts):
    # Otherwise --post could send the next job to an application that is still ending.
    cell.queue.update(paused=pb.TOGGLE_ON)
    cell.crash()
    for job in jobs:
        cell.await_state(job, state, attempts)
    cell.restart()
    cell.queue.update(paused=pb.TOGGLE_OFF)


@check
@row(*ALL)
def only_the_job_that_kills_each_process_ends_dead(cell):
    names = ["ann", "bob", "guilty", "zoe"]
    cell.queue.update(retry_delay_ms=1)
    cell.add(*names)
    cell.start(concurrency=5, lease=SHORT_LEASE)
    for attempt in 1, 2:
        equal(sorted((call.job, call.attempt) for call in [cell.call() for _ in names]), [(name, attempt) for name in names])
        cell.run(f"beside-{attempt}", "return")
        crash_and_restart(cell, names, "ready", attempt)
    for number in range(len(names)):
        suspect = cell.call()
        # It is behind all suspects, so the server has passed them over.
        cell.run(f"later-{number}", "return")
        equal(cell.queue.info().running, 1, f"the number of jobs that run with {suspect.job}")
        if suspect.job == "guilty":
            crash_and_restart(cell, ["guilty"], "dead", 3)
        else:
            suspect.order("return")
    within(20, lambda: cell.queue.counts() == {"dead": 1}, "all other jobs are handled")


@check
@row(*ALL)
def a_lost_lease_ends_the_handler_with_one_warning(cell):
    cell.start(lease=SHORT_LEASE)
    call = cell.begin("lost")
    cell.process.send_signal(signal.SIGSTOP)
    cell.await_state("lost", "delayed", 1)
    cell.process.send_signal(signal.SIGCONT)
    call.await_end()
    warns_once_and_goes_on(cell, "lease")
    equal(cell.state("lost"), ("delayed", 1))


@check
@row(*ALL)
def a_cancellation_ends_the_handler_with_one_warning(cell):
    cell.start(lease=SHORT_LEASE)
    call = cell.begin("unwanted")
    cell.queue.cancel(id="unwanted")
    call.await_end()
    warns_once_and_goes_on(cell, "cancel")
    equal(cell.queue.info().failures, 0, "failures")


@check
@row("processes")
def a_handler_that_holds_the_gil_keeps_its_lease(cell):
    cell.start(lease=SHORT_LEASE)
    call = cell.begin("long")
    call.order("hold-gil", "holds")
    # The end of a later lease shows that the time of this one has passed.
    cell.add("timer")
    cell.queue.worker(lease_ms=round(1000 * SHORT_LEASE) + 100).take()
    cell.await_state("timer", "delayed", 1)
    call.order("")
    cell.await_state("long", "handled")


def finishes_its_job_and_takes_no_other(cell, number):
    cell.start(concurrency=2)
    call = cell.begin("begun")
    signal_first(cell, number)
    cell.add("waiting")
    call.order("return")
    equal(cell.await_exit(), EXIT_CODES.get(cell.kind, -number), "the exit code")
    equal([cell.state("begun"), cell.state("waiting")], [("handled", 0), ("ready", 0)])


@check
@row(*ALL, "command")
def sigterm_lets_handlers_finish(cell):
    finishes_its_job_and_takes_no_other(cell, signal.SIGTERM)


@check
@row(*ALL)
def ctrl_c_lets_handlers_finish(cell):
    finishes_its_job_and_takes_no_other(cell, signal.SIGINT)


def has_given_back(cell, call):
    cell.await_exit()
    equal((cell.state(call.job), cell.queue.info().workers), (("ready", 0), 0), "the job, and the number of workers")
    if cell.kind != "post":
        call.await_end()


@check
@row(*ALL, "command")
def the_stop_timeout_gives_back_a_job_that_waits_in_native_code(cell):
    cell.start(stop_timeout=0.05)
    call = cell.begin("stuck")
    call.order("block", "blocks")
    cell.process.terminate()
    has_given_back(cell, call)


@check
@row(*ALL)
def a_second_signal_gives_back_a_job_that_waits_in_native_code(cell):
    cell.start(concurrency=2)
    call = cell.begin("stuck")
    signal_first(cell, signal.SIGTERM)
    call.order("block", "blocks")
    cell.process.send_signal(signal.SIGINT)
    has_given_back(cell, call)


@check
@row(*ALL)
def a_failure_uses_an_attempt_and_is_logged_and_the_worker_goes_on(cell):
    cell.start()
    for order in ["throw", *["abort"] * (cell.kind in PYTHON)]:
        name = f"job-to-{order}"
        first, *frames = cell.run(name, order).error.splitlines()
        equal(cell.state(name), ("delayed", 1), name)
        true("no such user" in first, f"the error begins with {first!r}")
        within(10, lambda name=name: name in cell.log(), "the log has the job's id")
        if cell.kind in PYTHON:
            true(first.split(":")[0].endswith({"throw": "KeyError", "abort": "Abort"}[order]), f"the error begins with {first!r}")
            true("in obey" in "".join(frames[-2:]), f"the error's last frames are {frames}")
            true("Traceback" in cell.log(), "the log has no traceback")
    if cell.kind != "exec":  # a command has no outputs
        error = cell.run("job-astray", "stray").error
        equal((cell.state("job-astray"), "missing" in error), (("delayed", 1), True), f"the job with the error {error!r}")
        within(10, lambda: "missing" in cell.log(), "the log has the refusal")
    cell.run("later", "put-off")
    cell.run("never", "reject")
    equal([cell.state("later"), cell.state("never")], [("delayed", 0), ("dead", 1)])
    goes_on(cell)
    equal(len(cell.queue.outputs()), int(cell.kind != "exec"), "the number of outputs")


@check
@row(*PYTHON, "command")
def sys_exit_fails_the_job_and_ends_only_the_librarys_worker(cell):
    cell.start()
    error = cell.run("quits", "exit").error
    equal((cell.state("quits"), error.split(":")[0]), (("delayed", 1), "SystemExit"))
    if cell.kind in ("threads", "asyncio"):
        equal(cell.await_exit(), 7, "the exit code")
    else:
        goes_on(cell)


@check
@row("exec")
def a_missing_tool_fails_the_job_and_ends_only_a_worker_without_a_success(cell):
    for code in "126", "127":
        cell.start()
        cell.run(f"first-{code}", code)
        equal((cell.await_exit(), cell.state(f"first-{code}")), (78, ("delayed", 1)))
    cell.start()
    cell.run("good", "return")
    for code in "126", "127":
        true(code in cell.run(code, code).error, "the error lacks the exit code")
        equal(cell.state(code), ("delayed", 1))
    goes_on(cell)


def run_cell(cluster, scenario, kind):
    with directedworkers.Cell(cluster, kind) as cell:
        try:
            scenario(cell)
        except Exception:
            print(f"{scenario.__name__}, {kind}: {traceback.format_exc()}Its log:\n{cell.log()[-3000:]}", file=sys.stderr)
            raise


def main():
    checks.give_up_after(300)
    signal.signal(signal.SIGINT, signal.default_int_handler)  # in the background, the workers would inherit an ignored one
    names = [word for word in sys.argv[1:] if word in rows]
    chosen = set(sys.argv[1:]) - set(names)
    true(chosen <= {*ALL, "command"}, f"neither checks nor kinds: {chosen}")
    with servers.Workspace() as workspace, testclock.idle_time(), concurrent.futures.ThreadPoolExecutor(SIDE_BY_SIDE) as pool:
        directedworkers.install(workspace)
        cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start().await_followers()
        cells = {name: {kind: pool.submit(run_cell, cluster, scenario, kind) for kind in kinds if kind in (chosen or kinds)}
                 for name, (scenario, kinds) in rows.items() if name in (names or rows)}
        return check.run(cells, only=names)


if __name__ == "__main__":
    sys.exit(main())
