"""What queues promise to workers and operators, over gRPC and HTTP, on three servers without faults.

invariants.py [CHECK ...]
"""
# test:

import concurrent.futures
import functools
import http.client
import json
import sys

from harness import checks, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients import connectcalls, stubs, web
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas
from harness.security.passwords import reason
from harness.workers.queueworkers import (
    Queue, RefusedError, client, done, end_after_crash, failed, put_off, record, refusal, rejected, values)

HOUR_MS = 3_600_000
check = checks.Checks()


def on_both_ports(function):
    @functools.wraps(function)
    def both(cluster):
        for port in "grpc", "http":
            function(cluster, port)
    return check(both)


def numbered(count):
    return [b"%d" % number for number in range(count)]


def change_leader(cluster):
    leader = cluster.leader()
    cluster.lead(next(node for node in cluster.nodes if node is not leader)).await_followers()


def drain(worker, count):
    """Handles so many jobs, and returns their values."""
    seen = values(worker.take(max=50))
    while len(seen) < count:
        seen += values(worker.take(list(map(done, worker.jobs)), max=50))
    equal(worker.ask(list(map(done, worker.jobs))).jobs, [], "further jobs")
    return seen


@on_both_ports
def a_slow_job_holds_up_no_other(cluster, port):
    queue = Queue(cluster)
    queue.add(b"slow", *numbered(200))
    equal(values(queue.worker(port, worker="busy").take()), [b"slow"])
    equal(drain(queue.worker(port), 200), numbered(200))
    equal((queue.counts(), queue.info().handled), ({"running": 1}, 200))
    equal([(job.offset, job.worker, job.record.value) for job in queue.jobs(pb.JOB_RUNNING).jobs], [(0, "busy", b"slow")])
    equal(queue.client().read(queue.name), [b"slow"], "the unfinished jobs")


@on_both_ports
def jobs_that_are_put_off_hold_up_no_other(cluster, port):
    queue = Queue(cluster)
    queue.add(*[b"later"] * 50, *numbered(200))
    worker = queue.worker(port)
    worker.ask([put_off(job, HOUR_MS) for job in worker.take(max=50)], leave=True)
    equal(drain(queue.worker(port), 200), numbered(200))
    equal((queue.counts(), queue.job(offset=7).attempts), ({"delayed": 50}, 0))
    page = queue.jobs(pb.JOB_DELAYED, from_offset=10, limit=30)
    equal(([job.offset for job in page.jobs], page.more), (list(range(10, 40)), True))


@on_both_ports
def no_job_begins_early(cluster, port):
    queue = Queue(cluster)
    queue.add(record(b"reminder", delay="1h"), record(b"future", at="2100-01-01T00:00:00Z"), record(b"soon", delay="300ms"))
    soon, worker = queue.job(offset=2), queue.worker(port)
    equal(soon.due_unix_nano - soon.record.timestamp_unix_nano, 300_000_000, "the delay")
    equal(values(worker.take(max=10)), [b"soon"])
    equal(worker.ask([done(worker.jobs[0], (queue.name, record(b"next", delay="1h")))], max=10).jobs, [])
    true(queue.job(offset=3).record.timestamp_unix_nano >= soon.due_unix_nano, "the job has ended before it was due")
    equal((queue.counts(), queue.job(offset=0).state), ({"delayed": 3}, pb.JOB_DELAYED))


@on_both_ports
def an_id_drops_repeats_and_names_its_job(cluster, port):
    queue, name = Queue(cluster), 'welcome "17"'
    queue.add(record(b"first", id=name), record(b"while it waits", id=name))
    equal(queue.job(id=name).state, pb.JOB_READY)
    worker = queue.worker(port)
    (job,) = worker.take(max=10)
    equal((job.value, job.id, queue.job(id=name).state), (b"first", name, pb.JOB_RUNNING))
    (job,) = worker.take([done(job, (queue.name, record(b"its own output", id=name)))], max=10)
    worker.ask([done(job)])
    queue.add(record(b"in the window", id=name), record(b"cancelled", id="other", delay="1h"))
    equal([queue.job(id=name).state, queue.job(offset=0).state, queue.cancel(id="other").state, queue.job(id="other").state],
          [pb.JOB_HANDLED, pb.JOB_FINISHED, pb.JOB_CANCELLED, pb.JOB_CANCELLED])
    equal(queue.cancel(id=name).state, pb.JOB_HANDLED, "the state of a job that is cancelled too late")
    queue.add(record(b"its id is free", id="other"))
    equal((values(worker.take(max=10)), queue.info().duplicates), ([b"its id is free"], 2))
    equal([reason(lambda: queue.job(id="unknown")), reason(lambda: queue.job(offset=99))], ["JOB_NOT_FOUND"] * 2)


@on_both_ports
def repeats_and_late_copies_do_no_harm(cluster, port):
    queue = Queue(cluster)
    queue.add(b"a", b"b", b"c", b"d")
    worker, sent = queue.worker(port), []
    for expected in b"a", b"b", b"c":
        sent.append(worker.request([done(job, (queue.out, job.value)) for job in worker.jobs], wait_ms=60_000))
        answers = [worker.send(sent[-1]) for _ in cluster.nodes]
        equal([(values(each.jobs), each.jobs[0].attempt, each.receipt) for each in answers],
              [([expected], 1, answers[0].receipt)] * 3)
        worker.accept(answers[-1])
    equal([worker.send(late).jobs for late in sent[:2]], [[], []], "the jobs of late copies")
    equal((queue.outputs(), queue.counts()), ([b"a", b"b"], {"ready": 1, "running": 1}))
    answer = worker.ask([done(worker.jobs[0], (queue.out, b"c"))])
    equal((answer.not_accepted, values(answer.jobs), queue.outputs()), ([], [b"d"], [b"a", b"b", b"c"]))


@on_both_ports
def only_one_attempt_stores_its_outputs_and_a_cancelled_job_none(cluster, port):
    queue = Queue(cluster, retry_delay_ms=1)
    queue.add(b"job")
    silent, other = queue.worker(port, lease_ms=100), queue.worker(port)
    (lost,), (job,) = silent.take(), other.take()
    equal((job.attempt, silent.send(silent.request(extend=True)).lease_ended, other.send(other.request(extend=True)).lease_ended),
          (2, True, False))
    equal(silent.ask([done(lost, (queue.out, b"first"))]).not_accepted, [0])
    queue.add(b"cancelled")
    (job,) = other.take([done(job, (queue.out, b"second"))])
    queue.cancel(offset=job.offset)
    equal(other.ask([done(job, (queue.out, b"cancelled"))]).not_accepted, [job.offset])
    equal((queue.outputs(), queue.counts()), ([b"second"], {}))


@on_both_ports
def a_job_that_keeps_failing_is_dead_until_it_is_redriven(cluster, port):
    queue = Queue(cluster, max_attempts=2, retry_delay_ms=1)
    queue.add(record(b"fails", id="x"))
    worker = queue.worker(port)
    (job,) = worker.take([failed(worker.take()[0])])
    equal((job.attempt, worker.ask([failed(job, "é" * 600)]).notes), (2, ["the job at offset 0 is dead"]))
    dead = queue.job(id="x")
    equal((dead.state, dead.attempts, dead.error, dead.record.value), (pb.JOB_DEAD, 2, "é" * 512, b"fails"))
    queue.add(b"b", b"c")
    worker.ask(list(map(rejected, worker.take(max=2))))
    queue.add(b"waits")
    equal([reason(lambda: queue.redrive(offsets=[1, 3])), reason(lambda: queue.redrive(offsets=[1], ids=["y"])),
           reason(queue.redrive)], ["JOB_NOT_DEAD", "JOB_NOT_FOUND", "INVALID_ARGUMENT"])
    for offsets in [99, 0, 1], [0, 99, 1, 98], [0, 1, 2, 99]:
        error = stubs.failure(lambda offsets=offsets: queue.redrive(offsets=offsets))
        equal(error.message, f'the queue "{queue.name}" has no job at offset 99')
    equal(queue.counts(), {"dead": 3, "ready": 1})
    equal([queue.redrive(offsets=[1], discard=True).count, queue.redrive(ids=["x"]).count, queue.redrive(all=True).count],
          [1, 1, 1])
    within(HANG, lambda: queue.counts() == {"ready": 3}, "the jobs are ready")
    equal(sorted((job.value, job.attempt) for job in worker.take(max=10)), [(b"c", 1), (b"fails", 1), (b"waits", 1)])


@check
def a_job_that_kills_workers_takes_no_other_with_it(cluster):
    queue = Queue(cluster, max_attempts=2, retry_delay_ms=1)
    queue.add(b"a", b"poison", b"c")
    equal(len(queue.worker(lease_ms=100).take(max=3)), 3, "the size of the batch")
    attempts = []
    while len(attempts) < 4:
        worker = queue.worker()
        (job,) = worker.take(max=3)
        attempts.append((job.value, job.attempt))
        if job.value == b"poison":
            worker.ask(extend=True, lease_ms=100)
        else:
            worker.ask([done(job)], leave=True)
    equal(sorted(attempts), [(b"a", 1), (b"c", 1), (b"poison", 1), (b"poison", 2)])
    within(HANG, lambda: queue.counts() == {"dead": 1}, "only that job is left, and dead")


@on_both_ports
def an_invalid_output_fails_its_job(cluster, port):
    queue = Queue(cluster, retry_delay_ms=HOUR_MS)
    queue.add(*numbered(4))
    worker = queue.worker(port)
    jobs = worker.take(max=4)
    answer = worker.ask([done(jobs[0], (queue.out, b"no"), ("no name", b"x")),
                         done(jobs[1], (queue.out, b"x" * (1 << 20) + b"x")),
                         done(jobs[2], (queue.out, b"no"), (queue.name, record(b"x", delay="soon"))),
                         done(jobs[3], (queue.out, b"good"))])
    equal((len(answer.notes), answer.not_accepted, queue.outputs()), (3, [], [b"good"]))
    equal([(job.attempts, job.error[:14]) for job in map(lambda offset: queue.job(offset=offset), range(3))],
          [(1, "invalid output")] * 3)


@on_both_ports
def an_output_to_a_missing_log_fails_its_job_and_the_worker_goes_on(cluster, port):
    queue = Queue(cluster, retry_delay_ms=HOUR_MS)
    queue.add(b"misdirected", *numbered(5))
    worker = queue.worker(port)
    answer = worker.ask([done(worker.take()[0], (queue.out, b"no"), ("missing", b"x"))], max=5, wait_ms=60_000)
    equal((values(answer.jobs), answer.not_accepted, ["missing" in note for note in answer.notes]), (numbered(5), [], [True]))
    first, second, third, fourth, fifth = answer.jobs
    answer = worker.ask([done(first), done(second, ("absent", b"x")), done(third, (queue.out, b"good")), rejected(fourth),
                         done(fifth, (queue.out, b"no"), ("gone", b"x"))])
    equal((answer.not_accepted, queue.outputs(), queue.counts()), ([], [b"good"], {"delayed": 3, "dead": 1}))
    true("the job at offset 4 is dead" in answer.notes, f"the notes are {answer.notes}")
    for offset, cause in (0, "missing"), (2, "absent"), (5, "gone"):
        job = queue.job(offset=offset)
        equal((job.attempts, cause in job.error), (1, True), f"the attempts of the job with the error {job.error!r}")


@on_both_ports
def full_queues_whose_workers_feed_each_other_go_on(cluster, port):
    for size in 2, 3:
        queues = [Queue(cluster, max_jobs=1) for _ in range(size)]
        waiting = []
        for queue, following in zip(queues, queues[1:] + queues[:1], strict=True):
            queue.add(b"first")
            worker = queue.worker(port)
            waiting.append((worker, worker.request([done(worker.take()[0], (following.name, b"second"))], leave=True)))

        def is_stored(worker, request):
            try:
                equal(worker.send(request).not_accepted, [])
            except RefusedError as error:
                equal((error.reason, error.is_retriable), ("QUEUE_FULL", True))
                return False
            return True
        # Each round lets at least one worker go on.
        for _ in queues:
            waiting = [each for each in waiting if not is_stored(*each)]
        equal(len(waiting), 0, "the number of workers that still wait")
        equal([(queue.client().read(queue.name), queue.info().failures) for queue in queues], [([b"second"], 0)] * size)


@on_both_ports
def results_without_outputs_do_not_wait_for_a_full_queue(cluster, port):
    queue, full = Queue(cluster), Queue(cluster, max_jobs=1)
    queue.add(b"has an output", b"handled", b"rejected")
    full.add(b"fills")
    worker = queue.worker(port)
    first, second, third = worker.take(max=3)
    request = worker.request([done(first, (full.name, b"output")), done(second), rejected(third)], leave=True)
    equal(refusal(lambda: worker.send(request)).reason, "QUEUE_FULL")
    equal((queue.counts(), queue.info().handled), ({"running": 1, "dead": 1}, 1))
    full.cancel(offset=0)
    equal(worker.send(request).not_accepted, [1, 2], "the results that the first request has stored")
    equal((queue.counts(), full.client().read(full.name)), ({"dead": 1}, [b"output"]))


@check
def a_shorter_id_window_applies_at_once_and_a_longer_one_to_later_ends(cluster):
    month_ms = 30 * 24 * HOUR_MS
    queue = Queue(cluster, id_window_ms=month_ms)
    worker = queue.worker()

    def runs(name):
        queue.add(record(b"job", id=name))
        if not queue.counts():
            return False
        worker.ask([done(worker.take()[0])])
        return True
    equal([runs("shortened"), runs("shortened")], [True, False])
    queue.update(id_window_ms=200)
    equal(runs("before"), True)
    testclock.sleep(0.3)
    equal(runs("shortened"), True, "whether an id is free after the shorter window")
    queue.update(id_window_ms=month_ms)
    equal(runs("after"), True)
    testclock.sleep(0.3)
    equal([runs("before"), runs("shortened"), runs("after")], [True, True, False], "which ids are free under the longer window")
    queue.update(id_window_ms=200)
    testclock.sleep(0.3)
    queue.add(record(b"accepted", id="after"))
    equal(queue.counts(), {"ready": 1})
    queue.update(id_window_ms=month_ms)
    change_leader(cluster)
    equal(queue.counts(), {"ready": 1}, "what a new leader makes of a job that the shorter window has let in")


@check
def cancel_frees_the_id_of_a_discarded_job_but_not_of_a_handled_one(cluster):
    queue = Queue(cluster)
    queue.add(record(b"dies", id="discarded"), record(b"succeeds", id="handled"))
    worker = queue.worker()
    dies, succeeds = worker.take(max=2)
    worker.ask([rejected(dies), done(succeeds)])
    queue.redrive(ids=["discarded"], discard=True)
    queue.add(record(b"before the cancellation", id="discarded"))
    equal([queue.job(id="discarded").state, queue.cancel(id="discarded").state, queue.cancel(id="handled").state],
          [pb.JOB_DISCARDED, pb.JOB_CANCELLED, pb.JOB_HANDLED])
    queue.add(record(b"still blocked", id="handled"), record(b"free", id="discarded"), record(b"repeat", id="discarded"))
    equal((queue.counts(), queue.info().duplicates), ({"ready": 1}, 3))
    change_leader(cluster)
    equal((queue.counts(), queue.info().duplicates, values(worker.take(max=9))), ({"ready": 1}, 3, [b"free"]))


@on_both_ports
def a_full_queue_refuses_producers_but_not_its_own_workers(cluster, port):
    queue, other = Queue(cluster, max_jobs=2), Queue(cluster, max_jobs=1)
    queue.add(b"a", b"b")
    other.add(b"fills")
    equal(reason(lambda: queue.add(b"c")), "QUEUE_FULL")
    worker = queue.worker(port)
    (job,) = worker.take([done(worker.take()[0], (queue.name, b"c"), (queue.name, b"d"))])
    request = worker.request([done(job, (other.name, b"passed on"))], leave=True)
    error = refusal(lambda: worker.send(request))
    equal((error.reason, error.is_retriable), ("QUEUE_FULL", True))
    other.cancel(offset=0)
    equal((worker.send(request).not_accepted, queue.counts(), queue.info().failures, other.client().read(other.name)),
          ([], {"ready": 2}, 0, [b"passed on"]))


@check
def large_jobs_and_batches_stay_within_the_limits_of_messages(cluster):
    queue = Queue(cluster)
    for _ in range(5):
        queue.add(b"x" * 900_000)
    queue.add(*numbered(1_000))
    first = queue.worker()
    equal([len(first.take(max=1_000)), len(queue.worker("http").take(max=1_000))], [2, 2])
    page = queue.jobs(pb.JOB_RUNNING)
    equal((len(page.jobs), page.more), (2, True))
    jobs = first.take(list(map(done, first.jobs)), max=1_000)
    first.ask([done(job, (queue.out, job.value[:9])) for job in jobs], leave=True)
    equal(queue.outputs(), [b"x" * 9, *numbered(999)])


@check
def waiting_workers_hold_up_nothing_and_get_no_job_once_they_have_left(cluster):
    queue, leader = Queue(cluster), cluster.leader()
    follower = next(node for node in cluster.nodes if node is not leader)
    channels = [stubs.channel(node.address, cluster.root) for node in (follower, follower, leader)]
    calls = [rpc.QueuesStub(channel).WorkQueue.future(pb.WorkQueueRequest(queue=queue.name, worker="w", wait_ms=60_000))
             for channel in channels for _ in range(150)]
    connections = []
    for path, body in [(f"/v1/queues/{queue.name}/work", {"wait": 60}),
                       ("/log.v1.Queues/WorkQueue", {"queue": queue.name, "waitMs": 60_000})]:
        connections.append(http.client.HTTPSConnection(follower.host, follower.http_port, context=cluster.tls()))
        connections[-1].request("POST", path, json.dumps({"worker": "w", **body}), {"content-type": "application/json"})
    queue.await_workers(452)
    client(follower).create(f"{queue.name}-beside")
    equal([call.cancel() for call in calls], [True] * 450, "whether the calls were still waiting")
    for each in connections:
        each.close()
    queue.await_workers(0)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        taken = pool.submit(queue.worker("http", node=follower).ask, wait_ms=60_000)
        queue.await_workers(1)
        queue.add(b"job")
        equal([(job.value, job.attempt) for job in taken.result().jobs], [(b"job", 1)])
        waiting = pool.submit(refusal, lambda: queue.worker().ask(wait_ms=60_000))
        queue.await_workers(2)
        queue.client().delete(queue.name)
        equal(waiting.result().reason, "LOG_NOT_FOUND")


@on_both_ports
def a_paused_queue_gives_no_jobs(cluster, port):
    queue = Queue(cluster, paused=pb.TOGGLE_ON)
    queue.add(b"job")
    worker = queue.worker(port)
    equal(worker.ask()[1:4], ([], [], ["the queue is paused"]))
    equal(queue.update(paused=pb.TOGGLE_OFF).config, pb.QueueConfig(
        max_attempts=20, retry_delay_ms=1_000, processing_limit_ms=HOUR_MS, id_window_ms=HOUR_MS, max_jobs=10_000_000,
        paused=pb.TOGGLE_OFF))
    equal(values(worker.take()), [b"job"])


@check
def bad_requests_are_refused_with_their_cause(cluster):
    queue = Queue(cluster)
    queues, stock = queue.client().queues, queue.client()

    def field(call):
        return stubs.failure(call).violations

    def work(**fields):
        return lambda: queues.WorkQueue(pb.WorkQueueRequest(**{"queue": queue.name, "worker": "w", **fields}), timeout=HANG)

    def create(name, **fields):
        return lambda: queues.CreateQueue(pb.CreateQueueRequest(queue=name, **fields), timeout=HANG)
    for name, value in ("max_jobs", 20_000_001), ("id_window_ms", -2), ("processing_limit_ms", 99), ("content_type", "a/b"):
        equal(field(functools.partial(queue.update, **{name: value})), [f"config.{name}"])
    for name, value in [("queue", "a@1"), ("worker", ""), ("receipt", b"short"), ("max", 1_001), ("lease_ms", 99),
                        ("extend", True), ("results", [{"offset": 1}] * 2),
                        ("results", [{"offset": offset} for offset in range(1_001)])]:
        equal(field(work(**{name: value})), [name])
    equal(field(work(results=[{"error": "x", "outputs": [{}]}])), ["results[0]"])
    equal(list(map(reason, [work(queue="missing"), work(queue=queue.out), work(queue="default"), create(queue.name),
                            create(queue.name, if_not_exists=True), create(queue.out, if_not_exists=True), create("default")])),
          ["LOG_NOT_FOUND", "NOT_A_QUEUE", "NOT_A_QUEUE", "LOG_EXISTS", None, "NOT_A_QUEUE", "INVALID_ARGUMENT"])
    equal(list(map(reason, [lambda: stock.update(queue.name, retention_records=1), lambda: stock.truncate(queue.name, 0),
                            lambda: stock.update(queue.name, compact=pb.TOGGLE_ON)])), ["IS_A_QUEUE"] * 3)

    def post(name=queue.name, **body):
        return web.ask(queue.node().http_port, "POST", f"/v1/queues/{name}/work", json.dumps({"worker": "w", "wait": 0, **body}),
                       None, cluster.tls())
    equal([post("missing").status, post(queue.out).reason(), post(logs=["x"]).status, post(receipt="AAAA").status],
          [404, "NOT_A_QUEUE", 400, 400])
    equal([each["id"] for each in post(results=[{"id": "x"}, {"id": "5"}, {"id": "5"}]).json()["notAccepted"]], ["x", "5", "5"])


@check
def a_renewal_ends_a_long_lease_at_the_processing_limit(cluster):
    queue = Queue(cluster, processing_limit_ms=100, max_attempts=1)
    queue.add(b"hangs")
    worker = queue.worker()
    worker.take()
    within(HANG, lambda: worker.send(worker.request(extend=True)).lease_ended, "the lease ends")
    equal(queue.counts(), {"dead": 1})
    true("processing limit" in queue.job(offset=0).error, "the error does not name the limit")


@check
def lists_and_metrics_have_the_counts(cluster):
    queue, leader = Queue(cluster), cluster.leader()
    queue.add(b"a", b"b", record(b"c", delay="1h", id="c"), record(b"c", id="c"))
    worker = queue.worker()
    worker.take([rejected(worker.take()[0])])
    equal(queue.counts(), {"delayed": 1, "running": 1, "dead": 1})
    for name in "list-b", "list-a", "list-c":
        connectcalls.Caller(queue.node()).call("Queues/CreateQueue", {"queue": name})
    queue.client().create("list-log")
    pages = [queue.client().queues.ListQueues(pb.ListQueuesRequest(prefix="list-", after=after, limit=2), timeout=HANG)
             for after in ("", "list-b")]
    equal([([each.name for each in page.queues], page.more) for page in pages],
          [(["list-a", "list-b"], True), (["list-c"], False)])

    def metrics(node):
        lines = web.ask(node.http_port, path="/metrics", tls=cluster.tls()).body.decode().splitlines()
        label = f'queue="{queue.name}"'
        return {line.removeprefix("distlog_queue_").replace(label, "") for line in lines if label in line}
    expected = {'jobs{,state="ready"} 0', 'jobs{,state="delayed"} 1', 'jobs{,state="running"} 1', 'jobs{,state="dead"} 1',
                "oldest_ready_seconds{} 0", "workers{} 1", "paused{} 0", "handled_total{} 0", "failures_total{} 1",
                "duplicates_total{} 1"}
    equal(within(HANG, lambda: metrics(leader), "the leader has metrics"), expected)
    equal([metrics(node) for node in cluster.nodes if node is not leader], [set(), set()])


if __name__ == "__main__":
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.Cluster(workspace, flags=()).start_without_timeouts(), only=sys.argv[1:],
                           renew=end_after_crash))
