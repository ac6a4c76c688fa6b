"""Celery's workers and commands, and kombu, with distlog as their broker.

    celery_transport.py [CHECK ...]
"""

import contextlib
import datetime
import json
import sys
import time
import urllib.parse
from unittest import mock

import kombu
from celery import Celery
from kombu.common import Broadcast
from kombu.exceptions import ChannelError, OperationalError

import distlog
from distlog import adapters
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients import logclient, pythonprograms
from harness.clients.pythonlibrary import connect, raises
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.workers.celeryworkers import celery

TRANSPORT = "distlog.celery:Transport"
HOUR = 3600
check = checks.Checks()

# Each run of a task adds a line to the file `runs`.
TASKS = f"""
import os, signal, sys, time
from celery import Celery
from celery.exceptions import Reject
from kombu import Exchange, Queue

app = Celery(broker=os.environ["URL"])
app.conf.update(broker_transport="{TRANSPORT}", worker_prefetch_multiplier=100, worker_lost_wait=0.1,
                broker_connection_retry_on_startup=True,
                task_queues=[Queue("celery"), Queue("videos", Exchange("media", "topic"), "video.#")],
                beat_schedule={{"tick": {{"task": "early", "schedule": 0.1, "args": ["tick"]}}}})
if "gevent" in sys.argv:  # as Celery 5.4, which miscounts this pool, and drops the acknowledgements that it has put off
    from celery.concurrency.gevent import TaskPool
    from celery.worker.consumer import Consumer
    Consumer.call_soon_ack = Consumer.call_soon
    Consumer.perform_pending_operations = lambda _: None
    TaskPool.num_processes = property(lambda pool: len(pool._pool))
STRICT = dict(acks_late=True, acks_on_failure_or_timeout=False, reject_on_worker_lost=True)

def run(task, name, action=""):
    with open("runs", "a") as runs:
        runs.write(f"{{name}} {{task.request.delivery_info['redelivered']}}\\n")
    while action == "hold" and not os.path.exists(name):
        time.sleep(0.02)
    if action == "raise":
        raise ValueError(name)
    if action == "crash":
        os.kill(os.getpid(), signal.SIGKILL)
    if action == "requeue":
        raise Reject(requeue=True)
    if action == "retry":
        raise task.retry(countdown={HOUR})

for name, options in dict(early={{}}, late=dict(acks_late=True), strict=STRICT).items():
    app.task(run, name=name, bind=True, **options)
"""


class Project:
    """A folder with the tasks, and queues with a prefix of its own."""

    def __init__(self, server, client, name, lease="3000s"):
        root = server.workspace.certificate("root")
        self.client = client
        self.queue = f"{name}-celery"
        self.url = url(server, prefix=f"{name}-", lease=lease, cert=root.certificate, key=root.key)
        self.app = application(self.url)
        self.folder = server.workspace.path / name
        self.folder.mkdir()
        (self.folder / "tasks.py").write_text(TASKS)
        (self.folder / "runs").touch()
        self._variables = pythonprograms.environment(server, "default", URL=self.url)

    def command(self, *words):
        return celery(self.folder, self._variables, "--app", "tasks", *words)

    def send(self, task, name, action="", **options):
        self.app.send_task(task, [name, action], **options)

    def release(self, *names):
        for name in names:
            (self.folder / name).touch()

    def runs(self):
        return (self.folder / "runs").read_text().splitlines()

    def await_runs(self, *names):
        within(30, lambda: set(names) <= {line.split()[0] for line in self.runs()}, f"{names} have begun")

    def await_counts(self, queue=None, **counts):
        def has_them():
            info = self.client.describe_queue(queue or self.queue)
            return all(getattr(info, name) == count for name, count in counts.items())
        within(30, has_them, f"{queue or self.queue} has {counts}")


def url(server, login="", **options):
    query = urllib.parse.urlencode({"ca": server.workspace.certificate("root").ca, **options})
    return f"distlog://{login}{server.address}?{query}"


def application(broker_url):
    app = Celery(broker=broker_url)
    app.conf.broker_transport = TRANSPORT
    return app


def takes_tasks_only_for_free_places(project, pool, during_shutdown=lambda: None):
    """One task is acknowledged before it runs, and one after. A third must wait in its queue, also during the shutdown."""
    project.send("early", "first", "hold")
    project.send("late", "second", "hold")
    with project.command("worker", "--pool", pool, "--concurrency", 2, "--task-events", "--loglevel", "INFO") as worker:
        project.await_runs("first", "second")
        project.send("late", "third", "hold")
        project.send("late", "video", queue="videos")
        with project.client.queue(project.queue, lease=3000) as other:
            job = next(iter(other))
            equal((job.offset, job.attempt), (2, 1), "the job that another worker gets")
            job.retry_after(0)
        project.await_counts(handled=1, running=1, ready=1)
        project.release("first")
        project.await_runs("third")
        project.release("third")
        project.await_runs("video")
        worker.process.terminate()
        within(30, lambda: "Warm shutdown" in worker.output(), "the shutdown has begun")
        during_shutdown()
        project.release("second")
        output = worker.finish()
    equal(sorted(project.runs()), ["first False", "second False", "third False", "video False"], "the runs")
    project.await_counts(handled=3, failures=0)
    true("ERROR" not in output and "WARNING" not in output, output)
    equal([each.name.split("-")[1] for each in project.client.queues(pool)], ["celery", "videos"], "the queues")


@check
def prefork_takes_tasks_only_for_free_places_and_renews_them_during_a_warm_shutdown(server, client):
    def outlast_a_lease():
        client.create_queue("clock", max_attempts=1)
        client.produce("a lease that begins later, lasts longer, and is not renewed", log="clock")
        request = pb.WorkQueueRequest(queue="clock", worker="silent", instance=b"silent", lease_ms=4000, wait_ms=10_000)
        rpc.QueuesStub(logclient.Client(server).channel).WorkQueue(request, timeout=HANG)
        project.await_counts("clock", dead=1)
    project = Project(server, client, "prefork", lease="3s")
    takes_tasks_only_for_free_places(project, "prefork", outlast_a_lease)


@check
def threads_and_gevent_take_tasks_only_for_free_places(server, client):
    for pool in ("threads", "gevent"):
        takes_tasks_only_for_free_places(Project(server, client, pool), pool)


@check
def celery_decides_what_is_acknowledged_and_retries_wait_in_the_queue(server, client):
    project = Project(server, client, "outcomes")
    client.create_queue(project.queue, max_attempts=2, retry=0.01)
    for task, action in [("early", "raise"), ("late", "raise"), ("late", "crash"), ("strict", "raise"), ("strict", "crash"),
                         ("late", "requeue"), ("unknown", ""), ("late", "retry")]:
        project.send(task, f"{task}-{action}", action)
    client.produce("not a message", log=project.queue)
    project.send("late", "video", "retry", queue=kombu.Queue("videos", kombu.Exchange("media", "topic"), "video.#"),
                 exchange="media", routing_key="video.cut")
    with project.command("worker", "--concurrency", 2) as worker:
        project.await_counts(handled=4, dead=5, delayed=1, ready=0, running=0)
        project.await_counts("outcomes-videos", handled=1, delayed=1)
        worker.stop()
    dead = client.jobs(project.queue)
    equal([(job.offset, job.attempts) for job in dead], [(3, 1), (4, 2), (5, 2), (6, 1), (8, 1)], "the dead jobs")
    true("not a message of kombu" in dead[-1].error, dead[-1].error)
    equal(sorted(project.runs()), [
        "early-raise False", "late-crash False", "late-raise False", "late-requeue False", "late-requeue True",
        "late-retry False", "strict-crash False", "strict-crash True", "strict-raise False", "video False"], "the runs")


@check
def tasks_with_a_countdown_or_eta_wait_in_the_queue(server, client):
    project = Project(server, client, "delays")
    eta = datetime.datetime(2100, 1, 1, tzinfo=datetime.timezone.utc)
    project.send("early", "aware", eta=eta.astimezone(datetime.timezone(datetime.timedelta(hours=2))))
    project.send("early", "naive", eta=eta.replace(tzinfo=None))
    before = time.time()
    project.send("early", "countdown", countdown=HOUR, priority=9)
    project.send("early", "past", countdown=-HOUR)
    project.await_counts(delayed=3, ready=1)
    due = [client.job(project.queue, offset).due_unix_nano / 1e9 for offset in range(3)]
    equal(due[:2], [eta.timestamp()] * 2, "the due times")
    true(before - 0.001 <= due[2] - HOUR <= time.time() + 0.001, f"the countdown ends at {due[2]}")


@check
def a_send_that_celery_repeats_adds_one_task(server, client):
    def lose_first_response(*arguments, **options):
        add_job(*arguments, **options)
        if sends.call_count == 1:
            raise ConnectionError("the response is lost")
    project = Project(server, client, "resend")
    add_job = adapters.add_job
    with mock.patch.object(adapters, "add_job", side_effect=lose_first_response) as sends:
        project.send("early", "once", task_id="same")
    equal((sends.call_count, client.describe_queue(project.queue).ready), (2, 1), "the sends and the tasks")
    project.send("early", "again", task_id="same")
    with project.app.connection() as connection:
        message = connection.default_channel.basic_get("celery", no_ack=True)
        connection.Producer().publish("a copy", routing_key="celery", **message.properties)
    project.await_counts(handled=1, ready=2)


@check
def purge_removes_the_waiting_tasks(server, client):
    project = Project(server, client, "purge")
    for name in ("dead", "running", "ready", "also ready"):
        project.send("late", name)
    project.send("late", "delayed", countdown=HOUR)
    with project.app.connection() as connection:
        connection.default_channel.basic_get("celery").reject()
        connection.default_channel.basic_get("celery")
        project.await_counts(dead=1, running=1, ready=2, delayed=1)
        with project.command("purge", "--force") as purge:  # the queue "videos" does not exist
            true("Purged 3 messages from 2 known task queues" in purge.finish(), purge.output())
        project.await_counts(dead=1, running=1, ready=0, delayed=0)


@check
def beat_adds_tasks(server, client):
    project = Project(server, client, "beat")
    client.create_queue(project.queue)
    with project.command("beat") as beat:
        within(30, lambda: client.describe_queue(project.queue).ready >= 2, "beat has added two tasks")
        beat.stop()
    equal(json.loads(client.job(project.queue, 0).record.value)["headers"]["argsrepr"], "['tick']")


@check
def broadcasts_are_refused_and_events_dropped_without_a_queue(server, client):
    app = Project(server, client, "control").app
    app.conf.task_queues = [kombu.Queue("celery"), Broadcast("everyone")]
    with app.connection() as connection:
        for broadcast in (lambda: app.control.revoke("id"), app.control.inspect().active, app.control.ping,
                          lambda: app.events.Receiver(connection).capture(limit=1),
                          lambda: app.send_task("early", queue="everyone")):
            raises(NotImplementedError, broadcast, "distlog has no broadcasts")
        app.events.Dispatcher(connection).send("task-made-up")
    raises(ValueError, lambda: app.send_task("early", exchange="media", routing_key="lost"), "no queue of `task_queues`")
    equal(client.queues("control"), [], "the queues")


@check
def bad_names_urls_and_missing_rights_are_explained(server, client):
    def send(broker_url, **options):
        return lambda: application(broker_url).send_task("early", retry=False, **options)
    client.create_user("shop", "a p@ssword/of 20 bytes", distlog.Rule("user:shop", "produce", "celery-celery"))
    login = f"shop:{urllib.parse.quote('a p@ssword/of 20 bytes', safe='')}@"
    raises(distlog.DistlogError, send(url(server, login)), "distlog-client queue create celery-celery")
    client.create_queue("celery-celery")
    send(url(server, login))()
    equal(client.describe_queue("celery-celery").ready, 1, "the number of tasks")
    equal(application(url(server, login)).connection().as_uri(), url(server, "shop:**@"), "the URL in the worker's log")
    raises(ValueError, send(url(server, login), queue="two words"), "cannot name a queue 'two words'")
    raises(ValueError, send(url(server, login, prefix=""), queue="default"), "needs a prefix")
    raises(ValueError, send(url(server, login, leese="1s")), "'leese'")
    raises(ValueError, send(url(server, login, lease="soon")), "'soon'")
    raises(ValueError, send("redis://127.0.0.1"), "must look like distlog://")


@check
def kombu_gets_requeues_and_gives_up_messages(server, client):
    project = Project(server, client, "kombu")
    client.create_queue(project.queue, retry=0.01)
    with kombu.Connection(project.url, transport=TRANSPORT) as connection:
        raises(ChannelError, lambda: connection.default_channel.queue_declare("missing", passive=True), "kombu-missing")
        with contextlib.closing(connection.SimpleQueue("celery")) as queue:
            raises(queue.Empty, queue.get_nowait)
            queue.put(b"\xff\x00")
            queue.get(timeout=HANG).requeue()
            message = queue.get_nowait()
            equal((message.body, message.delivery_info["redelivered"]), (b"\xff\x00", True))
            message.ack()
            queue.put("never acknowledged")
            equal(queue.get(timeout=HANG).payload, "never acknowledged")
    project.await_counts(handled=1, failures=2, ready=1)


@check
def an_unreachable_cluster_is_an_operational_error(server, _client):
    root = server.workspace.certificate("root")
    broker_url = url(server, cert=root.certificate, key=root.key, timeout="0.1s")
    closed = broker_url.replace(server.address, f"127.0.0.1:{clusters.free_ports(1)[0]}")
    raises(OperationalError, lambda: application(closed).connection().ensure_connection(max_retries=0))


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        server = workspace.server("--tls-client-auth", "optional").start()
        with connect(server, timeout=HANG) as client:
            return check.run(server, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
