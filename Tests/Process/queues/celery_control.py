"""Celery's remote control, events, broadcasts and `rpc://`, with distlog as the broker.

    celery_control.py [CHECK ...]
"""

import contextlib
import subprocess
import sys
import textwrap
from unittest import mock

import kombu
from kombu.common import Broadcast

import distlog
from distlog.celery import mailbox
from distlog.results import ResultStore
from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients.pythonlibrary import connect, raises
from harness.workers.celeryprojects import HOUR, Project, install_entry_point

PASSWORD = "a-password-of-twenty-bytes"
check = checks.Checks()


def user(client, name, *actions):
    """The login of a new user, who has these actions on all that begins with its name."""
    client.create_user(name, PASSWORD, *(distlog.Rule(f"user:{name}", action, f"{name}-*") for action in actions))
    return f"{name}:{PASSWORD}@"


@contextlib.contextmanager
def worker(project, name, *words):
    with project.command("worker", "--hostname", f"{name}@test", "--concurrency", 1, "--loglevel", "INFO", *words) as command:
        within(60, lambda: " ready." in command.output(), "the worker is ready")
        yield command


def ask(project, command, workers=1, **arguments):
    replies = project.app.control.broadcast(command, arguments, reply=True, limit=workers, timeout=HANG)
    return {name: answer for reply in replies for name, answer in reply.items()}


@check
def workers_answer_commands_send_events_and_results_and_get_broadcasts(server, client):
    """With the rights that the manual grants."""
    login = user(client, "shop", "produce", "describe", "create", "work", "consume", "cursor")
    project = Project(server, client, "shop", login=login, backend="rpc://",
                      more="from kombu.common import Broadcast\napp.conf.task_queues += [Broadcast('everyone')]\n")
    project.app.conf.task_queues = [kombu.Queue("celery"), Broadcast("everyone")]
    events = []
    with project.app.connection() as connection, worker(project, "a", "--task-events") as first:
        receiver = project.app.events.Receiver(connection, {"*": events.append}, routing_key="task.#")
        with receiver.consumer_context(wakeup=False) as (listening, _, _):
            held = project.send("late", "held", "hold")
            project.await_runs("held")
            within(HANG, lambda: ask(project, "active")["a@test"], "the task is active")
            equal(held.state, "PENDING", "the state of a running task")
            project.app.control.revoke(held.id, terminate=True)
            within(HANG, lambda: held.state == "REVOKED", "the task is terminated")
            done = project.send("early", "done")
            equal(done.get(timeout=HANG), "done", "the result")
            raises(ValueError, lambda: project.send("early", "failed", "raise").get(timeout=HANG), "failed")
            while "task-failed" not in [event["type"] for event in events]:
                listening.drain_events(timeout=HANG)
        equal([[event["type"] for event in events if event["uuid"] == task.id] for task in (held, done)],
              [["task-received", "task-started", "task-revoked"], ["task-received", "task-started", "task-succeeded"]], "events")
        later = project.send("late", "later" * 20_000, countdown=HOUR)
        equal([(each["request"]["id"], each["request"]["args"]) for each in ask(project, "scheduled")["a@test"]],
              [(later.id, ["later" * 20_000, ""])], "the scheduled tasks")
        for command in ("stats", "conf", "report"):
            answer = str(ask(project, command))
            true("distlog://shop" in answer and PASSWORD not in answer, f"the answer to {command}: {answer}")
        ask(project, "pool_grow", n=1)
        for name in ("one", "two"):
            project.send("late", name, "hold")
        project.await_runs("one", "two")
        project.release("one", "two")
        with worker(project, "b", "--pool", "gevent") as second:
            within(HANG, lambda: project.app.control.ping(["b@test"]), "the greenlet for commands has started")
            equal(ask(project, "ping", workers=2), {"a@test": {"ok": "pong"}, "b@test": {"ok": "pong"}}, "the replies")
            with project.command("inspect", "ping", "--destination", "b@test", "--timeout", HANG) as probe:
                true("b@test: OK" in probe.finish(), probe.output())
            project.send("early", "all", queue="everyone")
            within(HANG, lambda: project.runs().count("all False") == 2, "both workers have run the broadcast")
            project.app.control.shutdown()
            true("ERROR" not in second.finish(), second.output())
        first.finish()
    equal([each.name for each in client.queues("shop")], ["shop-celery", "shop-videos"], "the queues")


@check
def a_task_that_is_revoked_while_no_worker_runs_never_begins(server, client):
    """The worker's first read of the revocations meets an outage."""
    project = Project(server, client, "revoked", more=textwrap.dedent("""
        import distlog
        from distlog.celery.mailbox import Mailbox
        from distlog.codes import StatusCode

        async def fail_once(mailbox, fetch=Mailbox.fetch):
            Mailbox.fetch = fetch
            raise distlog.DistlogError(StatusCode.UNAVAILABLE, "", "no server answers")
        Mailbox.fetch = fail_once
    """))
    project.app.control.revoke(project.send("early", "by-id").id)
    project.app.signature("early", ["by-stamp"]).stamp(order="17").apply_async()
    project.app.control.revoke_by_stamped_headers({"order": "17"})
    project.app.control.revoke("in-advance")
    project.send("early", "sent-later", task_id="in-advance")
    project.app.control.revoke(project.send("early", "elsewhere").id, destination=["other@test"])
    with worker(project, "a", "--pool", "solo"):
        project.await_counts(handled=4)
        project.await_runs("elsewhere")
    equal(project.runs(), ["elsewhere False"], "the runs")


@check
def a_worker_that_is_stopped_before_it_has_read_the_revocations_begins_no_task(server, client):
    project = Project(server, client, "stopped", more=textwrap.dedent("""
        import distlog
        from distlog.celery.mailbox import Mailbox
        from distlog.codes import StatusCode

        async def fail(mailbox):
            raise distlog.DistlogError(StatusCode.UNAVAILABLE, "", "no server answers")
        Mailbox.fetch = fail
    """))
    project.app.control.revoke(project.send("early", "revoked").id)
    with worker(project, "a", "--pool", "solo") as waiting:
        within(HANG, lambda: "reading the revocations has failed" in waiting.output(), "the worker waits")
        waiting.stop()
    equal((project.runs(), client.describe_queue(project.queue).handled), ([], 0), "the runs and acknowledgements")


@check
def a_user_who_may_not_read_logs_runs_tasks(server, client):
    client.create_queue("old-celery")
    client.create_queue("old-videos")
    client.create_log("old-_events", read_only=True)
    project = Project(server, client, "old", login=user(client, "old", "produce", "describe", "create", "work"))
    project.app.amqp.queues.add(kombu.Queue("videos", kombu.Exchange("media", "topic"), "video.#"))
    project.send("early", "plain")
    project.send("early", "routed", exchange="media", routing_key="video.cut")
    with worker(project, "a", "--task-events") as running:
        project.await_runs("plain", "routed")
        raises(distlog.DistlogError, project.app.control.ping, "not permitted to consume")
        output = running.stop()
    equal([output.count(text) for text in ("gets no commands", "events are dropped", "ERROR")], [1, 1, 0], output)


@check
def a_reader_outlasts_a_slow_consumer_retention_and_the_deletion_of_its_log(server, client):
    def receive_through(last):
        while last not in received:
            connection.drain_events(timeout=HANG)
    project, received, log = Project(server, client, "slow"), [], "slow-_control"
    news = kombu.Exchange("news", "fanout")
    with project.app.connection() as connection, mock.patch.object(mailbox, "_MAX_RECORDS", 1), \
            connection.Consumer(kombu.Queue("mine", news), callbacks=[lambda body, _: received.append(body)], no_ack=True):
        publish = connection.Producer(exchange=news).publish
        publish(1)
        within(HANG, lambda: connection.default_channel._listeners[0].mailbox.inbox, "the inbox is full")
        publish(2)
        client.truncate_log(log, before=2)
        publish(3)
        receive_through(3)
        client.delete_log(log)
        publish(4)
        receive_through(4)
    equal(received, [1, 3, 4], "the messages")


@check
def the_logs_get_their_limits_although_the_servers_create_missing_ones(server, client):
    project = Project(server, client, "limits")
    results = ResultStore(client, "limits-_results", HOUR)
    for occasion in "at first", "after their deletion":
        project.app.control.revoke("any")
        results.set("any", b"")
        equal([(each.name, each.retention_bytes, each.compacts) for each in client.logs("limits")],
              [("limits-_control", 256 << 20, False), ("limits-_results", mock.ANY, True), ("limits-_revoked", 64 << 20, False)],
              f"the logs {occasion}")
        for each in client.logs("limits"):
            client.delete_log(each.name)


@check
def settings_and_reports_show_no_password_of_a_result_backend(server, _client):
    """With another broker, nothing imports the adapter."""
    install_entry_point(server.workspace.path / "packages")
    program = ("import celery, sys; app = celery.Celery(broker='memory://', backend=sys.argv[1]);"
               "print(app.bugreport(), app.conf.table()['result_backend'])")
    for rest in "a:8400,b:8400?ca=ca.pem", f"a;distlog://shop:{PASSWORD}@b":
        shown = subprocess.check_output([sys.executable, "-c", program, f"distlog://shop:{PASSWORD}@{rest}"], text=True)
        true("distlog://shop:**" in shown and PASSWORD not in shown, shown)


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        server = workspace.server("--tls-client-auth", "optional", "--logs-auto-create", "on").start()
        with connect(server, timeout=HANG) as client:
            return check.run(server, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
