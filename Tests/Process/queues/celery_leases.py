"""The leases of a Celery worker whose tasks run in its own process, and block it.

    celery_leases.py [CHECK ...]
"""

import contextlib
import os
import pathlib
import signal
import sys

import distlog
from harness import checks, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients.pythonlibrary import connect
from harness.workers.celeryprojects import Project

LEASE = 2  # seconds
PASSWORD = "a-password-of-twenty-bytes"
PIPED_PASSWORD = f"""
import pathlib, threading
os.mkfifo("password")
threading.Thread(target=pathlib.Path("password").write_text, args=["{PASSWORD}"]).start()
app.conf.broker_url = os.environ["URL"].replace(":{PASSWORD}", "") + "&password_file=password"
"""
check = checks.Checks()


def project_of(server, client, name, **options):
    project = Project(server, client, name, lease=f"{LEASE}s", **options)
    client.create_queue(project.queue, retry=0.01)
    return project


def outlast_a_lease():
    testclock.sleep(1.5 * LEASE)


def renewer_of(worker):
    [child] = [child for path in pathlib.Path(f"/proc/{worker.process.pid}/task").glob("*/children")
               for child in path.read_text().split()]
    return int(child)


def has_ended(process):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        status = pathlib.Path(f"/proc/{process}/status").read_text()
        return "(zombie)" in status and "Threads:\t1\n" in status
    return True


@check
def a_task_that_blocks_its_worker_for_longer_than_the_lease_runs_once(server, client):
    """The renewer outlasts a SIGTERM, which systemd sends to all processes at the beginning of a warm shutdown."""
    projects = {pool: project_of(server, client, pool) for pool in ("solo", "threads", "gevent")}
    with contextlib.ExitStack() as stack:
        workers = [stack.enter_context(project.command("worker", "--pool", pool, "--concurrency", 1))
                   for pool, project in projects.items()]
        for project in projects.values():
            project.send("late", "long", "freeze")
        for project in projects.values():
            project.await_runs("long")
        renewers = list(map(renewer_of, workers))
        os.kill(renewers[0], signal.SIGTERM)
        outlast_a_lease()
        for project in projects.values():
            project.await_counts(running=1, failures=0)
            project.thaw("long")
            project.await_counts(handled=1, failures=0)
            equal(project.runs(), ["long False"], "the runs")
        for worker, renewer in zip(workers, renewers, strict=True):
            output = worker.stop()
            true("WARNING" not in output and "Traceback" not in output, output)
            true(has_ended(renewer), "the renewer outlives its worker")


@check
def a_job_that_is_lost_before_a_blocked_worker_has_seen_it_runs_once(server, client):
    project = project_of(server, client, "unseen")
    project.send("late", "waits", "hold")
    with project.command("worker", "--pool", "threads", "--concurrency", 3):
        project.await_runs("waits")
        project.send("late", "long", "freeze")
        project.await_runs("long")
        project.send("early", "unseen")
        outlast_a_lease()
        project.thaw("long")
        project.release("waits")
        project.await_counts(handled=3, ready=0, running=0)
        project.await_runs("unseen")
    equal(sorted(line.split()[0] for line in project.runs()), ["long", "unseen", "waits"], "the runs")


@check
def the_task_of_a_stopped_or_killed_worker_comes_again(server, client):
    """The first renewer is killed before, and replaced."""
    for number in signal.SIGSTOP, signal.SIGKILL:
        project = project_of(server, client, number.name)
        project.send("late", "first")
        with project.command("worker", "--pool", "solo") as worker:
            project.await_counts(handled=1)
            os.kill(first := renewer_of(worker), signal.SIGKILL)
            within(HANG, lambda first=first: has_ended(first), "the first renewer has ended")
            project.send("late", "long", "freeze")
            project.await_runs("long")
            true((renewer := renewer_of(worker)) != first, "the renewer is not replaced")
            worker.process.send_signal(number)
            project.await_counts(ready=1, failures=1)
            equal(has_ended(renewer), number == signal.SIGKILL, "whether the renewer has ended")


@check
def the_renewer_has_the_settings_that_its_worker_has_read(server, client):
    """A pipe gives its password only once."""
    client.create_user("piped", PASSWORD, *(distlog.Rule("user:piped", action, "piped-*")
                                            for action in ("produce", "describe", "create", "work", "consume")))
    project = project_of(server, client, "piped", login=f"piped:{PASSWORD}@", more=PIPED_PASSWORD)
    project.send("late", "long", "freeze")
    with project.command("worker", "--pool", "solo") as worker:
        project.await_runs("long")
        true(PASSWORD not in pathlib.Path(f"/proc/{renewer_of(worker)}/cmdline").read_text(), "the password is an argument")
        outlast_a_lease()
        project.await_counts(running=1, failures=0)


@check
def a_worker_without_an_interpreter_to_start_warns_and_runs_its_tasks(server, client):
    """Where Python is embedded, `sys.executable` is None, or the program that embeds it."""
    for name, lines in dict(unknown="sys.executable = None", bundled="sys.frozen = True",
                            embedded="sys.executable = './host'; renewer._MAX_START = 0.1").items():
        project = project_of(server, client, name, more=f"from distlog.queues import renewer; {lines}")
        (project.folder / "host").write_text("#!/bin/sh\nexec tail -f /dev/null\n")
        (project.folder / "host").chmod(0o755)
        project.send("late", "first")
        with project.command("worker", "--pool", "solo") as worker:
            project.await_counts(handled=1)
            output = worker.stop()
            true("renews leases has not started" in output and "Traceback" not in output, output)


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        server = workspace.server("--tls-client-auth", "optional").start()
        with connect(server, timeout=HANG) as client, testclock.idle_time():
            return check.run(server, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
