"""Celery's workers and commands, and kombu, with distlog as their broker.

    celery_transport.py [CHECK ...]
"""

import base64
import contextlib
import datetime
import json
import random
import sys
import textwrap
import time
import urllib.parse
import warnings
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import kombu
from kombu.exceptions import ChannelError, OperationalError

import distlog
from distlog import adapters
from distlog.celery import transport
from distlog.celery.broker import Broker
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients import logclient
from harness.clients.pythonlibrary import connect, raises
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.workers.celeryprojects import HOUR, TRANSPORT, Project, application, url

check = checks.Checks()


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
        project.send(task, f"{task}-{action}", action, task_id=f"{task}-{action}")
    client.produce("not a message", log=project.queue)
    project.send("late", "video", "retry", queue=kombu.Queue("videos", kombu.Exchange("media", "topic"), "video.#"),
                 exchange="media", routing_key="video.cut")
    with project.command("worker", "--concurrency", 2) as worker:
        project.await_counts(handled=4, dead=5, delayed=1, ready=0, running=0)
        project.await_counts("outcomes-videos", handled=1, delayed=1)
        worker.stop()
    dead = client.jobs(project.queue)
    equal([(job.offset, job.attempts) for job in dead], [(3, 1), (4, 2), (5, 2), (6, 1), (8, 1)], "the dead jobs")
    equal([job.error.partition(": Worker exited")[0] for job in dead[:2]],
          ["strict: ValueError: strict-raise", "strict: WorkerLostError"], "the errors")
    true(dead[3].error.startswith("unknown: ") and "does not know the task" in dead[3].error, dead[3].error)
    equal([job.id.partition(".")[0] for job in dead[:2]], ["strict-raise", "strict-crash"], "the tasks in the jobs' ids")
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
    old = application(project.url)
    old.conf.task_protocol = 1
    old.send_task("early", countdown=HOUR)
    project.await_counts(delayed=4, ready=1)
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
    if retry_publish := getattr(project.app.amqp, "_retry_publish", None):  # as Celery 5.7 sends a chain's next step
        with mock.patch.object(adapters, "add_job", side_effect=lose_first_response) as sends:
            retry_publish(project.send, "early", "next step")
        equal((sends.call_count, client.describe_queue(project.queue).ready), (2, 3), "the sends and the tasks of a chain")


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
def messages_follow_the_bindings_that_any_process_has_declared(server, client):
    def publish(key, **options):
        with project.app.connection() as connection:
            connection.Producer().publish("plain", exchange="media", routing_key=key, **options)

    def lengths():
        with project.app.connection() as connection:
            return [connection.default_channel.queue_declare(name).message_count for name in ("videos", "all", "cuts")]
    project = Project(server, client, "routes")
    with project.command("call", "early", "--queue", "videos") as other:  # declares that queue, and adds a task
        other.finish()
    publish("video.cut")
    equal(lengths(), [2, 0, 0], "the lengths")
    media = kombu.Exchange("media", "topic")
    project.app.amqp.queues.add(kombu.Queue("all", media, "#"))
    project.send("early", "two", queue=kombu.Queue("cuts", media, "*.cut"), routing_key="video.cut")
    equal(lengths(), [3, 1, 1], "the lengths after a key that matches three queues")
    with ThreadPoolExecutor() as other:
        other.submit(project.send, "early", "thread", exchange="media", routing_key="audio.mix").result()
    with project.app.connection() as connection:
        equal(connection.default_channel.queue_declare("all", passive=True).message_count, 2, "a passive declaration")
        cuts = kombu.Queue("cuts", media, "*.cut")(connection)
        cuts.declare()
        cuts.delete()
    publish("audio.cut")
    equal(lengths(), [3, 3, 0], "the lengths after a queue was deleted")
    raises(ValueError, lambda: project.send("early", "lost", exchange="none", routing_key="lost"), "no queue is bound")


@check
def an_application_with_another_prefix_adds_no_routes(server, client):
    root = server.workspace.certificate("root")
    plain = application(url(server, cert=root.certificate, key=root.key))
    other = application(f"{plain.conf.broker_url}&prefix=other-")
    other.conf.task_queues = [kombu.Queue("foreign", kombu.Exchange("shared", "topic"), "#")]
    raises(ValueError, lambda: plain.send_task("early", exchange="shared", routing_key="any"), "no queue is bound")
    other.send_task("early", exchange="shared", routing_key="any")
    equal(client.describe_queue("other-foreign").ready, 1, "the tasks of the other application")


@check
def an_exchange_that_was_once_a_fanout_delivers_to_its_queues(server, client):
    project = Project(server, client, "retyped")
    with project.app.connection() as connection:
        kombu.Queue("everyone", kombu.Exchange("news", "fanout"))(connection).declare()
    later = application(project.url)
    later.send_task("early", queue=kombu.Queue("one", kombu.Exchange("news", "topic"), "#"), routing_key="declared")
    with later.connection() as connection:
        connection.Producer().publish("not declared", exchange="news", routing_key="any")
    equal([(each.name, each.ready) for each in client.queues("retyped")], [("retyped-one", 2)], "the queues")


@check
def queues_are_served_in_order_if_the_application_asks_for_it(server, client):
    for strategy, expected in ("priority", "bbbcccaaa"), ("sorted", "aaabbbccc"):
        project, received = Project(server, client, strategy), []
        options = {"queue_order_strategy": strategy}
        with kombu.Connection(project.url, transport=TRANSPORT, transport_options=options) as connection:
            for name in "abc" * 3:
                connection.Producer().publish(name, routing_key=name)
            with connection.Consumer([kombu.Queue(name) for name in "bca"], no_ack=True,
                                     callbacks=[lambda body, _, received=received: received.append(body)]):
                while len(received) < 9:
                    connection.drain_events(timeout=HANG)
                connection.Producer().publish("late", routing_key=expected[0])
                connection.drain_events(timeout=HANG)
        equal("".join(received), expected + "late", f"the order with {strategy}")
    connection = kombu.Connection(project.url, transport=TRANSPORT, transport_options={"queue_order_strategy": "mine:Cycle"})
    raises(ValueError, connection.connect, "'mine:Cycle'")


@check
def large_messages_are_compressed_and_any_name_is_a_queue(server, client):
    project = Project(server, client, "large")
    results = [base64.b64encode(random.Random(seed).randbytes(7680)).decode() for seed in range(100)]
    project.send("early", results, queue="w1@höst.dq2")
    with project.app.connection() as connection:
        equal(connection.default_channel.basic_get("w1_h_st.dq2"), None, "the message in a queue of a similar name")
        equal(connection.default_channel.basic_get("w1@höst.dq2", no_ack=True).payload[0][0], results, "the arguments")
    for size in (2 << 20, 6 << 20):
        noise = random.Random(0).randbytes(size).hex()
        raises(distlog.DistlogError, lambda noise=noise: project.send("early", noise), "`logs.maxRecordBytes` (1 MiB")


@check
def a_task_without_acks_late_is_acknowledged_before_it_can_freeze_its_worker(server, client):
    for pool in ("solo", "threads", "gevent"):
        project = Project(server, client, f"frozen{pool}")
        project.send("early", "frozen", "freeze")
        with project.command("worker", "--pool", pool, "--concurrency", 1):
            project.await_runs("frozen")
            equal(client.describe_queue(project.queue).handled, 1, f"the acknowledgements with {pool}")


@check
def messages_for_a_batch_share_one_place(server, client):
    """The task has the interface of celery-batches, which collects requests with a strategy of its own."""
    project = Project(server, client, "batches", more=textwrap.dedent("""
        from celery import Task, signals
        from celery.worker.request import Request

        @app.register_task
        class Batch(Task):
            name, flush_every, collected = "batch", 20, []

            def Strategy(self, task, app, consumer):
                def collect(message, body, ack, reject, callbacks):
                    self.collected.append(Request(message, on_ack=ack, app=app, task=task))
                    signals.task_received.send(sender=consumer, request=self.collected[-1])
                    if len(self.collected) == self.flush_every:
                        while self.collected:
                            self.collected.pop().acknowledge()
                return collect
    """))
    for _ in range(45):
        project.send("batch", "")
    with project.command("worker", "--concurrency", 1):
        project.await_counts(handled=40, running=5)


@check
def a_task_with_acks_late_outlasts_the_processing_limit(server, client):
    project = Project(server, client, "limit")
    for queue in (project.queue, "limit-clock"):
        client.create_queue(queue, processing_limit=3, max_attempts=1)
    project.send("late", "long", "hold")
    with project.command("worker", "--concurrency", 1):
        project.await_runs("long")
        client.produce("a job that begins later, and has the same limit", log="limit-clock")
        request = pb.WorkQueueRequest(queue="limit-clock", worker="slow", instance=b"slow", lease_ms=60_000, wait_ms=10_000)
        rpc.QueuesStub(logclient.Client(server).channel).WorkQueue(request, timeout=HANG)
        project.await_counts("limit-clock", dead=1)
        project.release("long")
        project.await_counts(handled=1, failures=0)
    equal(project.runs(), ["long False"], "the runs")


@check
def a_forked_child_sends_through_the_connection_of_its_parent(server, client):
    project = Project(server, client, "fork")
    (project.folder / "fork.py").write_text(textwrap.dedent("""
        import os
        from tasks import app

        app.conf.task_send_sent_event = True
        app.send_task("early")
        if child := os.fork():
            raise SystemExit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
        app.send_task("early", queue="videos")
        raise SystemExit
    """))
    with project.command("--app", "fork", "report") as program:
        program.finish()
    project.await_counts("fork-videos", ready=1)
    equal(client.describe_log("fork-_events").records, 2, "the events")


@check
def several_urls_name_one_cluster(server, client):
    project = Project(server, client, "urls")
    closed = project.url.replace(server.address, f"127.0.0.1:{clusters.free_ports(1)[0]}")
    application(f"{closed};{project.url}").send_task("early")
    application([closed, f"distlog://{server.address}"]).send_task("early")
    project.await_counts(ready=2)
    raises(ValueError, lambda: application(f"{project.url};distlog://?prefix=x").send_task("early"), "differ in `prefix`")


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
    for password in "top;secret", "top?secret", "top?secret=1", "top;se?cret":
        given = f"distlog://shop:{password}@{server.address}"
        equal(application(given).connection().as_uri(), f"distlog://shop:**@{server.address}")
        true("cret" not in str(raises(ValueError, send(given), "percent-encoded")), "the error has the password")
    raises(NotImplementedError, send(url(server, login), queue=kombu.Queue("a", kombu.Exchange("b", "headers"))), "'headers'")
    connection = kombu.Connection(url(server, login), transport=TRANSPORT, transport_options={"global_keyprefix": "shop"})
    raises(ValueError, connection.connect, "`?prefix=`")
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
def kombu_has_queues_without_a_name_recovers_messages_and_keeps_unroutable_ones(server, client):
    project = Project(server, client, "plain")
    exchange = kombu.Exchange("answers")
    with kombu.Connection(project.url, transport=TRANSPORT, transport_options={"deadletter_queue": "rest"}) as connection:
        nameless = kombu.Queue("", exchange, "mine", exclusive=True)(connection)
        nameless.declare()
        connection.Producer().publish("by name", routing_key=nameless.name)
        connection.Producer().publish("by key", exchange=exchange, routing_key="mine")
        equal([nameless.get().payload for _ in range(2)], ["by name", "by key"], "the messages")
        connection.default_channel.basic_recover(requeue=True)
        equal([nameless.get(no_ack=True).payload for _ in range(2)], ["by name", "by key"], "the recovered messages")
        nameless.delete()
        with warnings.catch_warnings(record=True) as noted:
            connection.Producer().publish("unroutable", exchange=exchange, routing_key="mine")
    true("no queue is bound" in str(noted[0].message), noted)
    equal([(each.name, each.ready) for each in client.queues("plain")], [("plain-rest", 1)], "the queues")


@check
def in_an_outage_a_send_waits_for_one_timeout_only(server, _client):
    other = server.workspace.server(data="outage").start()
    root = server.workspace.certificate("root")
    app = application(url(other, cert=root.certificate, key=root.key))
    app.send_task("early")
    other.kill()
    with app.connection() as connection:
        broker = Broker(connection.hostname)
    broker.client._client._settings.timeout = 0.5
    with mock.patch.object(transport, "_RETRIES", HOUR), \
            mock.patch.object(broker.client, "produce", wraps=broker.client.produce) as writes, \
            mock.patch.object(broker.client, "servers", wraps=broker.client.servers) as questions:
        raises(OperationalError, lambda: app.send_task("early"))
    equal(writes.call_count + questions.call_count, 1, "the calls that may take the whole timeout")
    equal(Broker(f"distlog://?ca={root.ca}").client._client._settings.timeout, 10, "the default timeout")


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        server = workspace.server("--tls-client-auth", "optional").start()
        with connect(server, timeout=HANG) as client:
            return check.run(server, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
