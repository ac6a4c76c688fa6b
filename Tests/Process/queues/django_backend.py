"""Django's tasks on queues, and Examples/django. It installs Python 3.12 from conda-forge, and the library with its extra.

    django_backend.py [--django VERSION] [CHECK ...]
"""

# ci:
# more: --django 5.2.20
# long: --django 6.0.11

import argparse
import contextlib
import datetime
import json
import pathlib
import re
import shlex
import sqlite3
import subprocess
import sys

from harness import REPOSITORY, checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients.djangoproject import BACKEND, PRELUDE, Project
from harness.security import passwords

check = checks.Checks()


def named(name, events):
    return [event[1:] for event in events if event[0] == name]


def outcomes(events):
    return [event[-1] for event in named("finished", events)]


def results(project, ids):
    """The status, attempts, return value and errors of each task, as another process sees them."""
    return named("result", project.script(f"""
        for id in {ids!r}:
            result = default_task_backend.get_result(id)
            report("result", result.status, result.attempts, result.return_value if result.status == "SUCCESSFUL" else None,
                   [error.exception_class.__name__ for error in result.errors])
        """))


def waiting(project, queue):
    """The first argument of each unfinished job."""
    return [json.loads(record.value)["args"][0] for record in project.client.consume(log=queue, stop="end")]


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
def with_the_option_failures_are_retried_and_only_tasks_are_run(project):
    project.configure("failures", retry=True)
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
    foreign = {"function": json.dumps(fields | {"task": "django_app.plain"}),
               "program": json.dumps(fields | {"task": "venv.__main__.main"}),
               "missing": json.dumps(fields | {"task": "django_app.next_deploy"}), "text": "hello", "list": "[]"}
    for id, value in foreign.items():
        client.produce(value, log=queue, id=id)
    events = []

    def has_ended():
        events.extend(project.work())
        state = client.describe_queue(queue)
        return state.handled + state.dead == len(ids) + len(foreign) - 1
    within(60, has_ended, "all jobs but one have ended")

    failed, exited = ([["FAILED", [f"builtins.{name}"] * count] for count in (1, 2, 3)] for name in ("KeyError", "SystemExit"))
    equal([[event[2:] for event in named("finished", events) if event[0] == id] for id in ids], [
        [*failed[:2], ["SUCCESSFUL", 3]], failed, [["FAILED", ["distlog.members.work.NeverRetry"]]], [["READY", []]],
        exited, [["SUCCESSFUL", "{1}"]], [["SUCCESSFUL", "break the receiver"]]], "signals")
    equal({event[0] for event in events}, {"started", "finished"}, "the kinds of events")
    dead = {job.id: job for job in client.jobs(queue)}
    expected = {ids[1]: (3, "KeyError: 3"), ids[2]: (1, "no such user"), ids[4]: (3, "SystemExit"),
                "function": (1, "django_app.plain is not a Task"), "program": (1, "is not a Task"),
                "missing": (3, "next_deploy"), "text": (1, "not from Django"), "list": (1, 'no str "task"')}
    equal(dead.keys(), expected.keys(), "the dead jobs")
    for id, (attempts, error) in expected.items():
        true(dead[id].attempts == attempts and error in dead[id].error, f"{dead[id]} lacks {attempts} attempts or {error!r}")
    equal(results(project, ids[:2]), [["SUCCESSFUL", 3, 3, ["KeyError"] * 2], ["FAILED", 3, None, ["KeyError"] * 3]], "results")
    client.purge_queue(queue)
    equal(results(project, ids[1:2])[0][0], "FAILED", "the result of a dead job that is purged")


@check
def a_success_whose_result_is_not_stored_does_not_read_as_the_failure_before_it(project):
    project.configure("unstored", retry=True)
    project.client.create_queue("unstored.default", retry=0.001)
    events = project.script("""
        import distlog, distlog.results, time
        result, store, is_over = succeed_at.enqueue(2), distlog.results.ResultStore.set, threading.Event()

        def set_beside_outage(self, key, value):
            if b"SUCCESSFUL" in value and not is_over.is_set():
                raise distlog.DistlogError(distlog.codes.StatusCode.UNAVAILABLE, "UNREACHABLE", "an outage")
            store(self, key, value)
        distlog.results.ResultStore.set = set_beside_outage
        while not default_task_backend.client.describe_queue("unstored.default").handled:
            call_command("distlog_work", "--until-empty")
        refusal(result.refresh)
        is_over.set()
        while not (value := default_task_backend.outcomes._store.get(result.id)) or b"SUCCESSFUL" not in value:
            time.sleep(0.05)
        result.refresh()
        report("result", result.status, result.return_value)
        """)
    check_refusals(events, "DoesNotExist")
    equal(named("result", events), [["SUCCESSFUL", 2]])


@check
def a_task_that_raises_runs_once_and_stays_as_a_dead_job(project):
    project.configure("once")
    client, queue = project.client, "once.default"
    client.create_queue(queue, retry=0.001)
    client.produce('{"task": "django_app.echo", "args": ["stored by 1.5.0"], "kwargs": {}, "backend": "default", '
                   '"queue_name": "default", "run_after": null}', log=queue, id="old")
    ids = [event[0] for event in named("enqueued", project.script(
        'succeed_at.enqueue(2); end_with.enqueue("exit"); end_with.enqueue("later")'))]
    equal(outcomes(project.work()), ["stored by 1.5.0", ["builtins.KeyError"], ["builtins.SystemExit"], []], "the outcomes")
    jobs = [client.job(queue, id) for id in ids]
    equal([(job.state, job.attempts) for job in jobs[:2]], [("dead", 1)] * 2, "the failed jobs")
    true(jobs[0].error.startswith("KeyError: 1") and "in succeed_at" in jobs[0].error, jobs[0].error)
    equal(results(project, ids), [["FAILED", 1, None, ["KeyError"]], ["FAILED", 1, None, ["SystemExit"]], ["READY", 0, None, []]])
    client.redrive_jobs(queue, ids[:1])
    equal(results(project, ids[:1])[0][0], "READY", "the status after a redrive")


@check
def inside_atomic_a_task_is_enqueued_at_the_commit(project):
    project.configure("commits")
    events = project.script("""
        from asgiref.sync import async_to_sync
        from django.test import TestCase
        with atomic():
            words = ["committed"]
            result = echo.enqueue(words)
            words.clear()
            with atomic():
                echo.enqueue("in a savepoint that is rolled back")
                set_rollback(True)
            with atomic():
                async_to_sync(echo.aenqueue)("async")
            report("before", result.enqueued_at)
        report("after", bool(result.enqueued_at))
        with atomic():
            echo.enqueue("rolled back")
            async_to_sync(echo.aenqueue)("async, and rolled back")
            set_rollback(True)
        for failing in "default", "second", None:
            with atomic():
                with atomic("second"):
                    echo.enqueue(f"{failing} fails")
                    set_rollback(failing == "second", "second")
                report("before", None)
                set_rollback(failing == "default")

        class Test(TestCase):
            databases = {"default", "second"}

            def runTest(self):
                echo.enqueue("in a test")
                with self.captureOnCommitCallbacks(execute=True), atomic():
                    echo.enqueue("captured")
                    report("before", None)
        import unittest
        assert unittest.TextTestRunner().run(unittest.TestSuite([Test()])).wasSuccessful()
        """)
    equal([event[0] for event in events if event[0] != "connected"],
          ["before", "enqueued", "enqueued", "after", *["before"] * 3, "enqueued", "enqueued", "before", "enqueued"], "the order")
    equal((named("before", events)[0], named("after", events)), ([None], [[True]]), "enqueued_at")
    equal(waiting(project, "commits.default"), [["committed"], "async", "None fails", "in a test", "captured"], "the jobs")


@check
def a_failure_after_the_commit_is_raised_and_spares_the_other_tasks(project):
    project.configure("late")
    events = project.script("""
        @atomic
        def view():
            echo.enqueue("x" * (2 << 20))
            on_commit(lambda: report("hook"))
            echo.enqueue("spared")
            with atomic():
                echo.enqueue("rolled back")
                set_rollback(True)
        refusal(view)
        with atomic():
            echo.enqueue("next")
        """)
    check_refusals(events, "RECORD_TOO_LARGE")
    equal((named("hook", events), waiting(project, "late.default")), ([[]], ["spared", "next"]), "the hooks and the jobs")
    project.configure("outage", servers=[f"127.0.0.1:{clusters.free_ports(1)[0]}"], timeout=1)
    project.run("-c", PRELUDE + "with atomic(): echo.enqueue(1), describe.enqueue()", code=1,
                says="the transaction is committed, but enqueuing django_app.describe")


@check
def a_commit_hook_that_raises_drops_later_hooks_but_no_task(project):
    project.configure("hooks")
    events = project.script("""
        @atomic
        def view():
            on_commit(lambda: report("hook", "first"))
            echo.enqueue("before")
            on_commit(lambda: 1 / 0)
            on_commit(lambda: report("hook", "between"), robust=True)
            echo.enqueue("after")
            on_commit(lambda: report("hook", "last"))
        refusal(view)
        """)
    check_refusals(events, "ZeroDivisionError")
    equal((named("hook", events), waiting(project, "hooks.default")), ([["first"]], ["before", "after"]), "the hooks and jobs")


@check
def results_follow_their_tasks(project):
    project.configure("results", queues=["default", "unused"])
    project.client.create_queue("results.default", max_attempts=1)
    events = project.script("""
        result = echo.enqueue("caf\\xe9", key=1)
        own_status.enqueue(), return_no_json.enqueue(), return_random.enqueue(2 << 20), crash.enqueue()
        result.refresh()
        report("state", result.status, result.started_at)
        for id in "unknown", "", "caf\\xe9\\n", "x" * 2000:
            refusal(lambda: echo.get_result(id))
        refusal(lambda: crash.get_result(result.id))
        call_command("distlog_work", "--until-empty", "--processes", "1")
        asyncio.run(result.arefresh())
        report("state", result.status, result.started_at <= result.finished_at, echo.get_result(result.id).kwargs)
        """)
    check_refusals(events, *["TaskResultDoesNotExist"] * 4, "TaskResultMismatch")
    equal(named("state", events), [["READY", None], ["SUCCESSFUL", True, {"key": 1}]], "the states")
    equal(results(project, [event[0] for event in named("enqueued", events)]), [
        ["SUCCESSFUL", 1, ["caf\xe9", {"key": 1}], []], ["SUCCESSFUL", 1, ["RUNNING", 1, True], []],
        ["FAILED", 1, None, ["TypeError"]], ["FAILED", 1, None, ["ResultTooLarge"]], ["FAILED", 0, None, ["NeverRetry"]]])
    equal(project.client.describe_log("results.task-results").retention_seconds, 86_400, "the retention")


@check
def recurring_tasks_become_schedules(project):
    client = project.client

    def deploy(queues=("default", "mail"), **schedules):
        project.configure("cron", queues=queues, schedules=schedules)

    def stored():
        return [(queue.name, each.name, each.cron, each.zone, each.every) for queue in client.queues("cron.")
                for each in client.schedules(queue.name)]
    nightly = {"task": "django_app.echo", "cron": "0 3 29 2 *", "args": ["sales"], "kwargs": {"days": 1}}
    rare = {"task": "django_app.describe", "every": 4 * 10**9, "queue_name": "mail"}
    deploy(nightly=nightly, rare=rare)
    project.work()
    client.set_schedule("cron.default", "operators", every=4 * 10**9)
    foreign = ("cron.default", "operators", None, None, 4 * 10**9)
    first = [("cron.default", "cron.default.nightly", "0 3 29 2 *", "Asia/Tokyo", None), foreign,
             ("cron.mail", "cron.default.rare", None, None, 4 * 10**9)]
    equal(stored(), first, "the schedules")
    client.run_schedule("cron.default", "cron.default.nightly")
    ((id, _, _, value),) = named("finished", project.work())
    equal((value, results(project, [id])[0][0]), (["sales", {"days": 1}], "SUCCESSFUL"), "the scheduled task")

    deploy(nightly=nightly | {"cron": "0 4 29 2 *"}, typo=nightly | {"cron": "0 25 * * *"})
    project.work(code=1, says="'cron.default.typo' cannot be set")
    check_refusals(project.script("""
        for entry in "django_app.echo", {"task": "django_app.gone"}, {"task": "django_app.echo", "crontab": "@daily"}:
            default_task_backend.options["schedules"] = {"bad": entry}
            refusal(lambda: call_command("distlog_work", "--until-empty"))
        """), "must be a dict", '"gone"', "unknown key 'crontab'")
    equal(stored(), first, "the schedules after mistakes")
    deploy(queues=["default"], nightly={"task": "django_app.describe", "every": 4 * 10**9})
    project.work()
    equal(stored(), [("cron.default", "cron.default.nightly", None, None, 4 * 10**9), foreign], "the changed schedules")


@check
def the_manuals_command_grants_all_that_an_application_needs(project):
    (command,) = re.findall(r"(?m)^distlog-client (user create .*) >", (REPOSITORY / "docs/django.md").read_text())
    words = shlex.split(command.replace("shop", "all").replace("django-", "all."))
    (project.folder / "password").write_text("a long password of the shop")
    project.cluster.client(*words, "--new-password-file", str(project.folder / "password"))
    login = {"user": "all", "password_file": "password"}
    project.configure("all", schedules={"rare": {"task": "django_app.describe", "every": 4 * 10**9}}, **login)
    ((id, *_),) = named("enqueued", project.script("echo.enqueue(1)"))
    project.work()
    equal((results(project, [id]), len(project.client.schedules("all.default"))), ([["SUCCESSFUL", 1, 1, []]], 1))
    project.configure("all", **login)
    project.work()
    equal(project.client.schedules("all.default"), [], "the schedules")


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
        for name in "two words", "caf\\xe9", "x" * 249, "", "a@0", "task-results":
            refusal(lambda: echo.using(queue_name=name))
        refusal(lambda: echo.using(priority=1))
        refusal(lambda: distlog.django.Backend("off", {"OPTIONS": {"result_expires": 0}}).get_result("id"))
        refusal(lambda: distlog.django.Backend("text", {"OPTIONS": {"retry": "no"}}))
        refusal(lambda: echo.enqueue({1}))
        refusal(renamed.enqueue)
        refusal(lambda: echo.using(queue_name="log").enqueue(1))
        refusal(lambda: echo.using(queue_name="large").enqueue("x" * (2 << 20)))
        refusal(lambda: distlog.django.Backend("bare", {"OPTIONS": {"prefix": ""}}).validate_task(echo))
        refusal(lambda: distlog.django.Backend("typo", {"OPTIONS": {"server": "localhost:1"}}))
        refusal(lambda: call_command("distlog_work"))
        refusal(lambda: call_command("distlog_work", "--backend", "dummy"))
        default_task_backend.queues = {"default"}
        refusal(lambda: call_command("distlog_work", "mail"))
        """)
    check_refusals(events, *["InvalidTask: distlog cannot name a queue"] * 6, "priority", "NotImplementedError",
                   "not True or False", "TypeError",
                   "no Task at django_app.plain", "NOT_A_QUEUE", "RECORD_TOO_LARGE", "needs a prefix", "option 'server'",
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
    equal(outcomes(project.work(says="stores no results")), [2], "the results")
    equal(project.client.describe_queue("rights.default").handled, 1, "the handled jobs")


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
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        cluster = passwords.cluster_of(workspace, 3, flags=clusters.CALM)
        project = Project(cluster, arguments.django)
        cluster.start().await_followers()
        with project.client:
            return check.run(project, only=arguments.checks)


if __name__ == "__main__":
    sys.exit(main())
