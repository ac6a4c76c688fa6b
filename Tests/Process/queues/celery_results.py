"""Celery's results, groups and chords, with distlog as the result backend.

    celery_results.py [CHECK ...]
"""

import concurrent.futures
import sys
import time
from unittest import mock

from celery import chord, exceptions, group, uuid
from celery.app.task import Context
from kombu.exceptions import EncodeError

import distlog
from distlog.celery.chords import Chord
from distlog.results import ResultStore
from harness import checks, servers
from harness.checks import HANG, equal, true
from harness.clients.pythonlibrary import connect, raises
from harness.workers.celeryprojects import HOUR, Project, install_entry_point, url

check = checks.Checks()
MORE = """
import random
from celery.result import allow_join_result

@app.task(name="noise")
def noise(size):
    return random.Random(1).randbytes(size).hex()

@app.task(name="collect")
def collect(values):
    return values

@app.task(name="grow", bind=True)
def grow(task):
    task.add_to_chord(app.signature("early", ["added", ""]))
    return "grown"

@app.task(name="await")
def wait(task_id):
    with allow_join_result():
        return app.AsyncResult(task_id).get()
"""


def project_of(server, client, name, login=""):
    root = server.workspace.certificate("root")
    identity = {} if login else {"cert": root.certificate, "key": root.key}
    return Project(server, client, name, login=login, backend=url(server, login, prefix=f"{name}-", **identity), more=MORE)


def early(project, name, action=""):
    return project.app.signature("early", [name, action])


class Parts:
    """A chord whose parts end as a test says, without a worker."""

    def __init__(self, project, size):
        self._project = project
        self._id = uuid()
        self._callback = project.app.signature("collect")
        self._callback.freeze()
        self.apply(size)

    def apply(self, size):
        self._project.app.backend.apply_chord((self._id, []), self._callback)
        self._project.app.backend.set_chord_size(self._id, size)

    def end(self, number):
        request = Context(id=f"task-{number}", group=self._id, group_index=number, chord=dict(self._callback))
        self._project.app.backend.on_chord_part_return(request, "SUCCESS", number)

    def callbacks(self):
        return sum(queue.ready for queue in self._project.client.queues(self._project.queue))


@check
def a_user_who_may_read_write_and_work_gets_results_groups_and_chords(server, client):
    password = "a-password-of-20-bytes"
    client.create_user("shop", password, *(distlog.Rule("user:shop", action, "shop-*")
                                           for action in ("consume", "produce", "describe", "create", "work")))
    project = project_of(server, client, "shop", f"shop:{password}@")
    app = project.app
    true(password not in app.backend.as_uri(), "the password is shown")
    collect = app.signature("collect")
    result = early(project, "a").delay()
    raises(exceptions.TimeoutError, lambda: result.get(timeout=0))
    with project.command("worker", "--concurrency=2", "--without-mingle", "--without-gossip"):
        equal(result.get(HANG), "a", "the result")
        result.forget()
        equal(app.AsyncResult(result.id).state, "PENDING", "the state of a forgotten task")
        raises(ValueError, lambda: early(project, "b", "raise").delay().get(HANG), "b")
        raises(EncodeError, lambda: app.send_task("noise", [2 << 20]).get(HANG), "1,048,576 (`logs.maxRecordBytes`)")

        results = group(early(project, name) for name in "cde").delay()
        results.save()
        equal(app.GroupResult.restore(results.id).get(HANG), list("cde"), "a restored group's results")

        names = [f"{number}" + "x" * 10_000 for number in range(100)]
        true(chord([early(project, name) for name in names])(collect.clone()).get(3 * HANG) == names, "a large chord's results")
        nested = [early(project, "f"), early(project, "g") | collect.clone(), chord([early(project, "h")], collect.clone())]
        equal(chord(nested)(collect.clone()).get(HANG), ["f", "g", ["h"]], "a nested chord's results")
        equal(sorted(chord([app.signature("grow")])(collect.clone()).get(HANG)), ["added", "grown"], "a grown chord's results")
        failing = chord([early(project, "i", "raise"), early(project, "j")])(collect.clone())
        raises(ValueError, lambda: failing.get(HANG), "i")
        raises(exceptions.ChordError, lambda: failing.get(HANG, follow_parents=False), "ValueError('i')")


@check
def tasks_wait_for_results_under_gevent(server, client):
    project = project_of(server, client, "green")
    with project.command("worker", "--pool=gevent", "--concurrency=5", "--without-mingle", "--without-gossip"):
        waiting = [project.app.send_task("await", ["held"]) for _ in range(3)]
        held = project.send("early", "a", "hold", task_id="held")
        project.await_runs("a")
        project.app.backend.store_result("held", 1, "PROGRESS")
        states = []
        held.get(HANG, on_message=lambda meta: (states.append(meta["status"]), project.release("a")))
        equal(states, ["PROGRESS", "SUCCESS"], "the states")
        equal([each.get(HANG) for each in waiting], ["a"] * 3, "the results")


@check
def a_waiting_get_polls_neither_its_task_nor_those_before_it(server, client):
    project = project_of(server, client, "quiet")
    result = chord([early(project, "a"), early(project, "b")])(project.app.signature("collect"))
    counts = []
    with mock.patch.object(ResultStore, "_latest", autospec=True, side_effect=ResultStore._latest) as lookups:
        def count():
            result._maybe_reraise_parent_error()  # as `get` does, which calls an application's `on_interval` only once
            counts.append(lookups.call_count)
            if len(counts) == 3:
                project.app.backend.mark_as_failure(result.parent[1].id, KeyError("b"))
        raises(KeyError, lambda: project.app.backend.wait_for_pending(result, HANG, 0.01, on_interval=count))
    equal(counts[2], counts[0], "look-ups after two more intervals")


@check
def results_expire_and_a_success_is_final(server, client):
    app = project_of(server, client, "expiry").app
    app.conf.result_expires = HOUR
    app.backend.mark_as_done("a", 1)
    app.backend.mark_as_failure("a", ValueError())
    equal(app.backend.get_task_meta("a", cache=False)["result"], 1, "the result")
    first, again = (Context(id="b", delivery_info={"redelivered": each}) for each in (False, True))
    for value, request in enumerate([first, first, again]):
        app.backend.mark_as_done("b", value, request)
    equal(app.AsyncResult("b").result, 0, "the result of several successes")
    equal(client.describe_log("expiry-_results").retention_seconds, HOUR, "the retention")
    with mock.patch("time.time", return_value=time.time() + 2 * HOUR):
        equal(app.AsyncResult("a").state, "PENDING", "the state")


@check
def a_task_with_more_children_than_a_record_holds_fails(server, client):
    app = project_of(server, client, "children").app
    request = Context(id="parent", _children=[app.AsyncResult(uuid()) for _ in range(60_000)])
    raises(EncodeError, lambda: app.backend.mark_as_done("parent", 1, request))
    app.backend.mark_as_failure("parent", EncodeError("too large"), request=request)  # as Celery does then
    raises(EncodeError, lambda: app.AsyncResult("parent").get(0), "too large")


@check
def a_nested_chord_keeps_its_shape_for_longer_than_its_results(server, client):
    project = project_of(server, client, "shape")
    app, parts = project.app, Parts(project, 2)
    nested = app.GroupResult(uuid(), [app.AsyncResult(f"task-{number}") for number in range(2)])
    app.backend.apply_chord((parts._id, [nested]), parts._callback)
    client.truncate_log("shape-_results", before=app.backend._results.end())
    for number in range(2):
        app.backend.mark_as_done(f"task-{number}", number)
        parts.end(number)
    with app.connection() as connection:
        equal(connection.default_channel.basic_get("celery", no_ack=True).payload[0], [[[0, 1]]], "the callback's arguments")


@check
def racing_copies_of_all_parts_send_one_callback(server, client):
    parts = Parts(project_of(server, client, "race"), 20)
    with concurrent.futures.ThreadPoolExecutor(6) as threads:
        list(threads.map(parts.end, sorted(list(range(19)) * 3)))
        equal(parts.callbacks(), 0, "callbacks before the last part")
        list(threads.map(parts.end, [19] * 6 + [0, 1]))
    equal(parts.callbacks(), 1, "callbacks")
    parts.apply(2)
    parts.end(0)
    equal(parts.callbacks(), 1, "callbacks during the second run")
    parts.end(1)
    equal(parts.callbacks(), 2, "callbacks of two runs")


@check
def a_crash_or_a_lost_response_at_the_last_part_leaves_one_callback(server, client):
    parts = Parts(project_of(server, client, "crash"), 2)
    append = ResultStore.append

    def lose_response(*arguments):
        append(*arguments)
        raise ConnectionError("the response is lost")
    with mock.patch.object(ResultStore, "append", lose_response):
        parts.end(0)
    for step, count in [("distlog.celery.backend.Backend._call_back", 0), ("distlog.celery.chords.Chord.end", 1)]:
        with mock.patch(step, side_effect=SystemExit):
            raises(SystemExit, lambda: parts.end(1))
        equal(parts.callbacks(), count, f"callbacks after a crash at {step}")
    parts.end(1)
    equal(parts.callbacks(), 1, "callbacks")


@check
def a_chord_reads_each_part_a_few_times_although_all_come_twice(server, client):
    parts = Parts(project_of(server, client, "linear"), 40)
    marks, read = Chord._marks, []
    with mock.patch.object(Chord, "_marks", lambda *arguments: (read.append(mark) or mark for mark in marks(*arguments))):
        for number in [*range(39), *range(40)]:
            parts.end(number)
    equal((parts.callbacks(), len(read)), (1, 41), "callbacks, and marks that were read")


@check
def a_chord_whose_first_parts_have_expired_fails(server, client):
    project = project_of(server, client, "old")
    parts = Parts(project, 3)
    parts.end(0)
    end = client.offset("latest", log="old-_chords")
    parts.end(1)
    client.truncate_log("old-_chords", before=end)
    parts.end(2)
    raises(exceptions.ChordError, lambda: project.app.AsyncResult(parts._callback.id).get(0), "have expired")


@check
def a_worker_whose_results_would_vanish_early_ends_with_the_command(server, client):
    password = "a-password-of-20-bytes"
    client.create_user("brief", password, *(distlog.Rule("user:brief", action, "brief-*")
                                            for action in ("consume", "produce", "describe", "create", "work")))
    client.create_log("brief-_results", compact=True, retention_seconds=HOUR)
    project = project_of(server, client, "brief", f"brief:{password}@")
    early(project, "a").delay()
    with project.command("worker", "--concurrency=1", "--without-mingle", "--without-gossip") as worker:
        equal(worker.process.wait(HANG), 1, "the exit code")
        true("log set brief-_results --retention-age 86400s" in worker.output(), "the command is missing")
    true(not (project.folder / "runs").exists() or not project.runs(), "the task has run")


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        install_entry_point(workspace.path / "packages")
        server = workspace.server("--tls-client-auth", "optional").start()
        with connect(server, timeout=HANG) as client:
            return check.run(server, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
