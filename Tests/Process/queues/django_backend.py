"""Django's tasks on queues, and Examples/django. It installs Python 3.12 from conda-forge, and the library with its extra.

    django_backend.py [--django VERSION] [CHECK ...]
"""

# ci:
# long: --django 6.0.11

import argparse
import contextlib
import datetime
import json
import pathlib
import shutil
import sqlite3
import subprocess
import sys
import textwrap

from harness import REPOSITORY, checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients import pythonlibrary, pythonprograms
from harness.security import passwords

check = checks.Checks()
BACKEND = "distlog.django.Backend"
PRELUDE = """
import asyncio, datetime, threading
import django
django.setup()
from django.core.management import call_command
from django_tasks import *

def refusal(function):
    try:
        function()
    except Exception as error:
        report("refused", f"{type(error).__name__}: {error}")
"""


class Project:
    """Runs Django's programs, with the example's settings or with those of `configure`."""

    def __init__(self, cluster, django):
        self.cluster = cluster
        self.client = pythonlibrary.client(cluster, timeout=HANG)
        self.folder = cluster.workspace.path / "project"
        self.variables = {}
        shutil.copytree(REPOSITORY / "Examples/django", self.folder, ignore=shutil.ignore_patterns("*.sqlite3*"))
        shutil.copy(REPOSITORY / "Tests/Harness/harness/programs/django_tasks.py", self.folder)
        source = shutil.copytree(pythonprograms.LIBRARY, cluster.workspace.path / "source")
        self.python = subprocess.check_output(
            [REPOSITORY / "scripts/test/conda-program.sh", "python3", "python=3.12", "python-3.12"], text=True).strip()
        subprocess.run([self.python, "-m", "pip", "install", "--quiet", "--no-compile", "--disable-pip-version-check",
                        "--root-user-action", "ignore", "--target", self.folder / "packages", f"{source}[django]",
                        f"django=={django}"], check=True)

    def configure(self, name, queues=("default",), max_age=0, use_tz=True, **options):
        """New settings, whose queues have the prefix `name` and a dot."""
        backend = {"BACKEND": BACKEND, "QUEUES": list(queues), "OPTIONS": {"prefix": f"{name}.", **options}}
        settings = {"INSTALLED_APPS": ["distlog.django", "django_tasks"], "DEBUG": True, "USE_TZ": use_tz,
                    "TIME_ZONE": "Asia/Tokyo", "CACHES": {"default": {"BACKEND": "django_tasks.Cache"}},
                    "DATABASES": {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "tasks.sqlite3",
                                              "CONN_MAX_AGE": max_age}},
                    "TASKS": {"default": backend, "other": backend | {"OPTIONS": {"prefix": f"{name}.other."}},
                              "dummy": {"BACKEND": "django.tasks.backends.dummy.DummyBackend"}}}
        (self.folder / f"{name}.py").write_text(f"from pathlib import PosixPath\nglobals().update({settings!r})")
        self.variables = {"DJANGO_SETTINGS_MODULE": name}

    @contextlib.contextmanager
    def started(self, *words, **streams):
        variables = pythonprograms.environment(self.cluster.nodes[0], "", DISTLOG_SERVERS=self.cluster.addresses(),
                                               PYTHONPATH="packages", PYTHONDONTWRITEBYTECODE="", **self.variables)
        with subprocess.Popen([self.python, *words], cwd=self.folder, env=variables, text=True,
                              **{"stdout": subprocess.PIPE} | streams) as process:
            try:
                yield process
            finally:
                process.kill()

    def run(self, *words, code=0, says=""):
        """Returns the events that django_tasks has printed."""
        with self.started(*words, stderr=subprocess.PIPE) as process:
            output, errors = process.communicate(timeout=2 * HANG)
        true(process.returncode == code and says in errors, f"exit code {process.returncode} after {errors[-500:]}")
        return [json.loads(line) for line in output.splitlines() if line.startswith("[")]

    def script(self, text):
        return self.run("-c", PRELUDE + textwrap.dedent(text))

    def work(self, *words, **expected):
        return self.run("manage.py", "distlog_work", "--until-empty", "--lease", "3000s", *words, **expected)


def named(name, events):
    return [event[1:] for event in events if event[0] == name]


def outcomes(events):
    return [event[-1] for event in named("finished", events)]


def check_refusals(events, *expected):
    found = [text for (text,) in named("refused", events)]
    true(len(found) == len(expected) and all(part in text for part, text in zip(expected, found, strict=True)), str(found))


@check
def tasks_get_their_arguments_queue_and_time_and_send_signals(project):
    project.configure("basics", queues=["default", "mail"], ca=pathlib.Path(project.cluster.root.ca))
    ids = [event[0] for event in named("enqueued", project.script("""
        echo.enqueue("caf\\xe9 \\ud800", (1, None), key=b"bytes")
        asyncio.run(echo.aenqueue("from asyncio"))
        describe.using(queue_name="mail", run_after=datetime.datetime.fromisoformat("2020-01-01T00:00+02:00")).enqueue()
        echo.using(run_after=datetime.datetime.fromisoformat("2090-01-01T00:00+02:00")).enqueue("not yet")
        describe.using(backend="other").enqueue()
        """))]
    delayed = project.client.job("basics.default", ids[3])
    equal((delayed.state, delayed.due_unix_nano // 10**9),
          ("delayed", datetime.datetime.fromisoformat("2090-01-01T00:00+02:00").timestamp()), "the deferred job")
    equal(project.work("default"), [
        ["started", ids[0], "Backend", "RUNNING", []],
        ["finished", ids[0], "Backend", "SUCCESSFUL", ["caf\xe9 \ud800", [1, None], {"key": "bytes"}]],
        ["started", ids[1], "Backend", "RUNNING", []],
        ["finished", ids[1], "Backend", "SUCCESSFUL", "from asyncio"]], "the signals")
    equal(outcomes(project.work()), [[ids[2], "default", "mail", "2020-01-01 00:00:00+02:00", "UTC"]], "the rest")
    equal(outcomes(project.work("--backend", "other")), [[ids[4], "other", "default", "None", "UTC"]], "the other backend's")


@check
def a_time_without_a_zone_is_in_the_projects_zone(project):
    project.configure("naive", use_tz=False)
    events = project.script('echo.using(run_after=datetime.datetime(2090, 1, 1, 9)).enqueue("later"); describe.enqueue()')
    equal(project.client.job("naive.default", events[0][1]).due_unix_nano // 10**9,
          datetime.datetime(2090, 1, 1, tzinfo=datetime.timezone.utc).timestamp(), "the due time")
    equal(outcomes(project.work())[0][-1], "None", "the zone of enqueued_at")


@check
def failures_are_retried_and_only_tasks_are_run(project):
    project.configure("failures")
    client, queue = project.client, "failures.default"
    client.create_queue(queue, retry=0.001, max_attempts=3)
    ids = [event[0] for event in named("enqueued", project.script("""
        succeed_at.enqueue(3)
        succeed_at.enqueue(4)
        for name in "never", "later", "exit":
            end_with.enqueue(name)
        return_no_json.enqueue()
        echo.enqueue("break the receiver")
        """))]
    fields = {"args": [], "kwargs": {}, "backend": "default", "queue_name": "default"}
    foreign = {"function": json.dumps(fields | {"task": "django_tasks.plain"}),
               "program": json.dumps(fields | {"task": "venv.__main__.main"}),
               "missing": json.dumps(fields | {"task": "django_tasks.next_deploy"}), "text": "hello", "list": "[]"}
    for id, value in foreign.items():
        client.produce(value, log=queue, id=id)
    events = []

    def has_ended():
        events.extend(project.work())
        state = client.describe_queue(queue)
        return state.handled + state.dead == len(ids) + len(foreign) - 1
    within(60, has_ended, "all jobs but one have ended")

    failed = ["FAILED", ["builtins.KeyError"]]
    equal([[event[2:] for event in named("finished", events) if event[0] == id] for id in ids], [
        [failed, failed, ["SUCCESSFUL", 3]], [failed] * 3, [["FAILED", ["distlog.groups.work.NeverRetry"]]], [["READY", []]],
        [["FAILED", ["builtins.SystemExit"]]] * 3, [["SUCCESSFUL", "{1}"]], [["SUCCESSFUL", "break the receiver"]]], "signals")
    equal({event[0] for event in events}, {"started", "finished"}, "the kinds of events")
    dead = {job.id: job for job in client.jobs(queue)}
    expected = {ids[1]: (3, "KeyError: 3"), ids[2]: (1, "no such user"), ids[4]: (3, "SystemExit"),
                "function": (1, "django_tasks.plain is not a Task"), "program": (1, "is not a Task"),
                "missing": (3, "next_deploy"), "text": (1, "not from Django"), "list": (1, 'no str "task"')}
    equal(dead.keys(), expected.keys(), "the dead jobs")
    for id, (attempts, error) in expected.items():
        true(dead[id].attempts == attempts and error in dead[id].error, f"{dead[id]} lacks {attempts} attempts or {error!r}")


@check
def connections_last_as_long_as_in_requests(project):
    # With processes, the app connects at its start, and the child must not take that connection over.
    cases = ("closed", 0, [], 3), ("kept", None, [], 1), ("forked", None, ["--processes", "1"], 2)
    for name, max_age, words, connections in cases:
        project.configure(name, max_age=max_age)
        project.script("query.enqueue(); query_async.enqueue(); query.enqueue(); has_own_cache_connection.enqueue()")
        events = project.work(*words)
        equal((outcomes(events), len(named("connected", events))), ([1, 1, 1, True], connections), f"the case {name}")


@check
def the_backends_of_all_threads_share_one_client(project):
    project.configure("threads")
    events = project.script("""
        import gc
        threads = [threading.Thread(target=echo.enqueue, args=[number]) for number in range(8)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        gc.collect()
        report("clients", sum(type(each) is distlog.Client for each in gc.get_objects()))
        """)
    equal((named("clients", events), project.client.describe_queue("threads.default").ready), ([[1]], 8), "clients and jobs")


@check
def what_cannot_work_is_refused_with_its_cause(project):
    project.configure("refusals", queues=[])
    project.client.create_log("refusals.log")
    events = project.script("""
        for name in "two words", "caf\\xe9", "x" * 249, "", "a@0":
            refusal(lambda: echo.using(queue_name=name))
        refusal(lambda: echo.using(priority=1))
        refusal(lambda: echo.get_result("id"))
        refusal(lambda: echo.enqueue({1}))
        refusal(renamed.enqueue)
        refusal(lambda: echo.using(queue_name="log").enqueue(1))
        refusal(lambda: echo.using(queue_name="large").enqueue("x" * (2 << 20)))
        refusal(lambda: distlog.django.Backend("bare", {"OPTIONS": {"prefix": ""}}).validate_task(echo))
        refusal(lambda: distlog.django.Backend("typo", {"OPTIONS": {"server": "localhost:1"}}))
        refusal(lambda: call_command("distlog_work"))
        refusal(lambda: call_command("distlog_work", "--backend", "dummy"))
        django.tasks.default_task_backend.queues = {"default"}
        refusal(lambda: call_command("distlog_work", "mail"))
        """)
    check_refusals(events, *["InvalidTask: distlog cannot name a queue"] * 5, "priority", "NotImplementedError", "TypeError",
                   "no Task at django_tasks.plain", "NOT_A_QUEUE", "RECORD_TOO_LARGE", "needs a prefix", "option 'server'",
                   "CommandError: the backend's QUEUES are empty", f'is not "{BACKEND}"', "'mail' is not among")
    equal(named("enqueued", events), [], "the signals")


@check
def a_worker_waits_for_servers_that_are_down_at_its_start(project):
    project.configure("boot", servers=[f"127.0.0.1:{clusters.free_ports(1)[0]}"], timeout=1)
    with project.started("manage.py", "distlog_work", stderr=subprocess.PIPE) as worker:
        line = worker.stderr.readline()
        true("waits for the servers" in line, line)


@check
def a_service_that_may_not_create_its_queue_is_told_the_command(project):
    project.client.create_user("shop", "a long password of the shop")
    for words in ["--action", "produce", "--on"], ["--work"]:  # --write would also allow `create`
        project.cluster.client("acl", "grant", "user:shop", *words, "rights.default")
    project.configure("rights", user="shop", password="a long password of the shop")
    advice = "`distlog-client queue create rights.default`"
    check_refusals(project.script("refusal(lambda: echo.enqueue(1))"), advice)
    project.work(code=1, says=advice)
    project.cluster.client(*advice.strip("`").split()[1:])
    project.script("echo.enqueue(2)")
    equal(outcomes(project.work()), [2], "the results")


@check
def the_example_keeps_all_tasks_through_kills_of_its_worker_and_the_leader(project):
    project.variables = {}
    project.run("manage.py", "migrate", "--run-syncdb")
    orders = ("manage.py", "shell", "--no-imports", "-c",
              "from shop.tasks import place_order\nfor number in range(500): place_order(); print(flush=True)")
    worker = ("manage.py", "distlog_work", "--concurrency", "4")
    project.run(*orders)
    with contextlib.closing(sqlite3.connect(project.folder / "shop.sqlite3", timeout=HANG)) as database:
        database.execute("BEGIN IMMEDIATE")  # the tasks begin, and cannot end
        with project.started(*worker, "--lease", "2s") as killed:
            for _ in range(4):
                true(checks.next_line(killed.stdout, "a task begins").startswith("receipt"), "the worker has ended")
        database.rollback()

        with project.started(*worker, stdout=subprocess.DEVNULL) as restarted, project.started(*orders) as shop:
            leader = project.cluster.leader()
            for _ in range(50):
                checks.next_line(shop.stdout, "an order is placed")
            leader.kill()
            equal(shop.wait(4 * HANG), 0, "the shop's exit code")
            within(60, lambda: project.client.describe_queue("django-default").handled == 1000, "all jobs are handled")
            restarted.terminate()
            equal(restarted.wait(HANG), 0, "the worker's exit code")
        equal(database.execute("SELECT count(*), sum(has_receipt) FROM shop_order").fetchone(), (1000, 1000), "the orders")
    queue = project.client.describe_queue("django-default")
    equal((queue.ready, queue.delayed, queue.running, queue.dead), (0, 0, 0, 0), "the unfinished jobs")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--django", default="6.1.4")
    parser.add_argument("checks", nargs="*")
    arguments = parser.parse_args()
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        cluster = passwords.cluster_of(workspace, 3, flags=clusters.CALM)
        project = Project(cluster, arguments.django)
        cluster.start().await_followers()
        with project.client:
            return check.run(project, only=arguments.checks)


if __name__ == "__main__":
    sys.exit(main())
