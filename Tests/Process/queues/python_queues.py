"""The Python library's producers, workers and commands of queues, blocking and for asyncio.

    python_queues.py [CHECK ...]
"""

import asyncio
import concurrent.futures
import contextlib
import datetime
import signal
import sys
import threading
import unittest.mock
from collections.abc import Callable, Iterator

import distlog
from distlog import Append, Client, DistlogError, Job, Record
from harness import checks, clusters, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients.pythonlibrary import connect, raises, values
from harness.workers.examplejobs import running

HOUR = 3600
LEASE = 3000  # the longest; it shows that nothing waits for a lease's end
check = checks.Checks()

# A script that runs in the background inherits an ignored SIGINT.
INTERRUPTIBLE = "import signal; signal.signal(signal.SIGINT, signal.default_int_handler)"
BLOCKING = """
import distlog, time
with distlog.Client() as client, client.queue("signals", lease=3000, stop_timeout=0) as worker:
    for job in worker:
        job.produce("never", "unfinished")
        print(flush=True)
        time.sleep(3600)
"""


def state(client: Client, queue: str, job: str | int) -> tuple[str, int]:
    info = client.job(queue, job)
    return info.state, info.attempts


def await_counts(client: Client, queue: str, **counts: int) -> None:
    def has_them() -> bool:
        info = client.describe_queue(queue)
        return all(getattr(info, name) == count for name, count in counts.items())
    within(20, has_them, f"{queue} has {counts}")


@contextlib.contextmanager
def working(worker: distlog.Member, handler: Callable, method: str = "run", **options: int) -> Iterator[None]:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        ended = pool.submit(getattr(worker, method), handler, **options)
        try:
            yield
        finally:
            worker.stop(timeout=HANG)
            ended.result(HANG)


@check
def each_way_to_produce_takes_an_id_and_a_time(cluster: clusters.Cluster, client: Client) -> None:
    client.create_queue("later")
    client.create_log("source")
    at = datetime.datetime(2100, 1, 1, 12, 0, 0, 250_000, datetime.timezone(datetime.timedelta(hours=2)))
    client.produce(Record(b"", headers=[("Distlog-At", b"replaced")]), log="later", id="plain", delay=HOUR)
    client.produce("dropped", log="later", id="plain")
    client.produce_all(Append("source", ["a", "b"]), Append("later", [""], id="atomic", at=at))
    with client.producer(log="later") as producer:
        producer.send("", id="sent", delay=datetime.timedelta(hours=1))
    for work in client.group("adders", "source", stop="end"):
        work.produce("later", "", **({"id": "output", "delay": HOUR} if work.offset else {}))

    async def send() -> None:
        async with connect(cluster.nodes[0], kind=distlog.aio.Client) as other, other.producer(log="later") as producer:
            await producer.send("", id="async", delay=HOUR)
    asyncio.run(send())
    for job in (client.job("later", id) for id in ("plain", "sent", "output", "async")):
        equal((job.state, job.due_unix_nano - job.record.timestamp), ("delayed", HOUR * 10**9), job.id)
    equal(client.job("later", "atomic").due_unix_nano, int(at.timestamp() * 1000) * 10**6)
    await_counts(client, "later", ready=1, delayed=5, duplicates=1)


@check
def a_refused_job_writes_nothing(_: clusters.Cluster, client: Client) -> None:
    client.create_log("plain")
    client.create_queue("small", max_jobs=1)
    raises(DistlogError, lambda: client.produce("", log="plain", delay=1), "NOT_A_QUEUE")
    raises(DistlogError, lambda: client.produce_all(Append("small", [""]), Append("plain", [""], id="a")), "NOT_A_QUEUE")
    with client.producer(log="small") as producer:
        raises(ValueError, lambda: producer.send("", id=""), "1 to 256 bytes")
        producer.send("fits")
    equal(raises(distlog.QueueFull, lambda: client.produce("", log="small")).is_outcome_unknown, False)
    equal((values(client, "plain"), values(client, "small")), ([], ["fits"]))
    raises(DistlogError, lambda: client.produce_all(Append("no name", [""]), Append("small", [""], id="a")), "a log name has")
    raises(ValueError, lambda: client.produce("a", "b", log="small", id="a"), "one job")
    raises(ValueError, lambda: client.produce("", log="small", delay=1, at=datetime.datetime.now()), "not both")
    raises(ValueError, lambda: client.produce("", log="small", delay=float("nan")), "`delay` is nan")
    raises(ValueError, lambda: client.produce("", log="small", delay=datetime.datetime.now().timestamp() + 600), "as `at`")
    raises(TypeError, lambda: client.create_queue("wrong", attempts=1), "max_attempts")
    raises(TypeError, lambda: client.discard_jobs("small", "one-id"), "list")
    raises(DistlogError, lambda: client.delete_queue("plain"), "NOT_A_QUEUE")
    raises(DistlogError, lambda: next(iter(client.queue("plain"))), "NOT_A_QUEUE")
    raises(DistlogError, lambda: next(iter(client.queue("missing"))), "LOG_NOT_FOUND")


@check
def a_timedelta_stands_for_any_seconds(cluster: clusters.Cluster, _: Client) -> None:
    minute, moment = datetime.timedelta(minutes=1), datetime.timedelta(milliseconds=10)
    with connect(cluster.leader(), timeout=datetime.timedelta(seconds=HANG)) as client:
        log = client.create_log("timed", retention_seconds=60 * minute, compact=True, compact_after_seconds=minute,
                                tombstone_retention_seconds=2 * minute)
        equal((log.retention_seconds, log.compact_after_seconds, log.tombstone_retention_seconds), (HOUR, 60, 120))
        client.create_group("timed", "timed", session=minute, processing_limit=2 * minute)
        options = client.update_group("timed", retry=moment).options
        equal((options["session"], options["processing_limit"], options["retry"]), (60, 120, 0.01))
        client.create_queue("deltas", retry=moment, processing_limit=minute, id_window=0 * minute)
        options = client.describe_queue("deltas").options
        equal((options["retry"], options["processing_limit"], options["id_window"]), (0.01, 60, 0))
        with client.producer(log="timed", linger=moment) as producer:
            sent = producer.send("a")
            equal((sent.result(HANG * 100 * moment), sent.exception(minute)), (0, None))
        equal(len(list(client.consume(log="timed", cursor="c", stop="end", commit_every=moment))), 1)
        equal(client.cursor("c", log="timed").next_offset, 1)
        client.produce("", log="deltas", id="later")
        with client.queue("deltas", lease=50 * minute) as worker:
            for job in worker:
                job.retry_after(60 * minute)
                worker.stop(timeout=minute)
        job = client.job("deltas", "later")
        true(job.due_unix_nano - job.record.timestamp >= HOUR * 10**9, "the job is put off for an hour")
        raises(ValueError, lambda: client.rotate_password("nobody", "secret", keep_old=-minute), "`keep_old` is -60")

    async def read() -> list[bytes]:
        async with connect(cluster.leader(), kind=distlog.aio.Client) as other:
            other.queue("deltas").stop(timeout=minute)
            return [record.value async for record in other.consume(log="timed", cursor="d", stop="end", commit_every=moment)]
    equal(asyncio.run(read()), [b"a"])


@check
def a_time_that_may_mean_another_is_refused(_: clusters.Cluster, client: Client) -> None:
    client.create_queue("zones")
    raises(ValueError, lambda: client.produce("", log="zones", at=datetime.datetime(2100, 1, 1, 12)), "has no zone")
    raises(TypeError, lambda: client.produce("", log="zones", at=1200), "`delay` takes seconds")
    raises(ValueError, lambda: client.produce("", log="zones", delay=1_800_000_000), "as `at`")
    equal(values(client, "zones"), [])


@check
def jobs_have_four_outcomes_and_only_handled_ones_have_outputs(_: clusters.Cluster, client: Client) -> None:
    client.create_queue("outcomes", max_attempts=2, retry=0.01)
    client.create_log("done")
    for id in ("good", "flaky", "bad", "rejected", "put-off", "invalid"):
        client.produce(id, log="outcomes", id=id)

    def handle(job: Job) -> None:
        job.produce("done", f"{job.id} {job.attempt}")
        if job.id == "bad" or job.id == "flaky" and job.attempt == 1:
            raise OSError("no network")
        if job.id == "rejected":
            raise distlog.NeverRetry("no address")
        if job.id == "put-off":
            job.retry_after(HOUR)
        if job.id == "invalid":
            job.produce("outcomes", Record(b"", headers=[("distlog-delay", b"soon")]))

    with working(client.queue("outcomes", lease=LEASE), handle, concurrency=2):
        await_counts(client, "outcomes", handled=2, dead=3, delayed=1)
    equal(sorted(values(client, "done")), ["flaky 2", "good 1"])
    bad, rejected, invalid = client.jobs("outcomes")
    equal([(job.id, job.attempts, job.error.partition("\n")[0]) for job in (bad, rejected)],
          [("bad", 2, "OSError: no network"), ("rejected", 1, "no address")])
    true("distlog-delay" in invalid.error, f"the error is {invalid.error!r}")
    equal((state(client, "outcomes", "put-off"), client.job("outcomes", "unknown")), (("delayed", 0), None))

    equal([job.id for job in client.jobs("outcomes", start=rejected.offset, limit=1)], ["rejected"])
    equal([job.id for job in client.jobs("outcomes", "retrying")], ["put-off"])
    raises(DistlogError, lambda: client.redrive_jobs("outcomes", ["bad", "put-off"]), "JOB_NOT_DEAD")
    equal((client.discard_jobs("outcomes", []), client.redrive_jobs("outcomes", ["bad", rejected.offset])), (0, 2))
    equal((client.discard_jobs("outcomes"), client.cancel_job("outcomes", "put-off").state), (1, "cancelled"))
    equal(values(client, "outcomes"), ["bad", "rejected"])
    equal((client.pause_queue("outcomes").paused, client.resume_queue("outcomes").paused), (True, False))
    options = client.update_queue("outcomes", id_window=0, processing_limit=1.5).options
    equal((options["id_window"], options["processing_limit"], options["max_attempts"]), (0, 1.5, 2))
    equal(([queue.name for queue in client.queues("out")], client.describe_log("outcomes").is_queue), (["outcomes"], True))
    client.delete_queue("outcomes")
    equal(client.queues("out"), [])


@check
def only_the_job_at_fault_fails_in_a_batch_and_large_results_are_stored(_: clusters.Cluster, client: Client) -> None:
    client.create_queue("batches", max_attempts=1)
    client.create_log("large")
    client.produce(*map(str, range(12)), log="batches")

    def handle(jobs: list[Job]) -> None:
        for job in jobs:
            job.produce("large", Record(bytes(500_000), key=job.value))
            if job.value == b"5":
                raise ValueError("five")

    with working(client.queue("batches", lease=LEASE), handle, "run_batches"):
        await_counts(client, "batches", handled=11, dead=1, failures=1)
    equal(sorted(int(record.key) for record in client.consume(log="large", stop="end")), [*range(5), *range(6, 12)])


@check
def a_loop_takes_one_job_and_gives_it_back_when_it_is_left(cluster: clusters.Cluster, client: Client) -> None:
    client.create_queue("loops", retry=HOUR)
    client.produce(*"abc", log="loops")
    with client.queue("loops", lease=LEASE, worker="ann") as worker:
        for job in worker:
            equal([(each.offset, each.worker) for each in client.jobs("loops", "running")], [(job.offset, "ann")])
            if job.value == b"b":
                break
    equal([state(client, "loops", offset) for offset in range(3)], [("finished", 0), ("ready", 0), ("ready", 0)])

    async def loop() -> None:
        async with connect(cluster.nodes[0], kind=distlog.aio.Client) as other, other.queue("loops", lease=LEASE) as worker:
            async for job in worker:
                begun.append(job.offset)
                if len(begun) == 2:
                    raise OSError("no network")
    begun: list[int] = []
    raises(OSError, lambda: asyncio.run(loop()))
    equal([state(client, "loops", offset) for offset in begun], [("finished", 0), ("delayed", 1)])


@check
def ctrl_c_and_sigterm_give_the_job_of_a_loop_back(cluster: clusters.Cluster, client: Client) -> None:
    client.create_queue("signals")
    client.create_log("never")
    client.produce("", log="signals")
    for number in (signal.SIGINT, signal.SIGTERM):
        with running(cluster.nodes[0], "-c", INTERRUPTIBLE + BLOCKING) as worker:
            checks.next_line(worker.stdout, "the job has begun")
            await_counts(client, "signals", running=1, workers=1)
            worker.send_signal(number)
            equal(worker.wait(HANG), -number, "the exit code")
        equal((state(client, "signals", 0), client.describe_queue("signals").workers), (("ready", 0), 0))
    equal(values(client, "never"), [])


@check
def a_handler_that_hangs_fails_its_job_and_is_replaced(_: clusters.Cluster, client: Client) -> None:
    client.create_queue("hangs", processing_limit=1, max_attempts=1)
    client.produce("hang", log="hangs")
    released = threading.Event()
    with working(client.queue("hangs", lease=LEASE), lambda job: job.value == b"hang" and released.wait(), max_abandoned=1):
        await_counts(client, "hangs", dead=1)
        client.update_queue("hangs", processing_limit=HOUR)
        client.produce("quick", log="hangs")
        await_counts(client, "hangs", handled=1, failures=1)
    released.set()


@check
def outputs_wait_for_room_in_a_full_queue(_: clusters.Cluster, client: Client) -> None:
    client.create_queue("feeds")
    client.create_queue("narrow", max_jobs=1)
    client.produce("blocks", log="narrow")
    client.produce("next", log="feeds")
    begun: list[int] = []

    def handle(job: Job) -> None:
        begun.append(job.attempt)
        job.produce("narrow", job.value)
    with unittest.mock.patch("distlog.queues.session._log") as log, working(client.queue("feeds", lease=LEASE), handle):
        within(20, lambda: log.warning.called, "the worker says that it waits")
        client.cancel_job("narrow", 0)
        await_counts(client, "feeds", handled=1, failures=0)
    equal((begun, values(client, "narrow")), ([1], ["next"]))


@check
def a_long_job_keeps_its_lease_and_holds_up_no_other(_: clusters.Cluster, client: Client) -> None:
    client.create_queue("long")
    client.produce("long", *"abc", log="long")
    released = threading.Event()
    with working(client.queue("long", lease=1.5), lambda job: job.offset or released.wait(HANG), concurrency=2):
        with testclock.idle_time():
            await_counts(client, "long", handled=3, running=1)
            testclock.sleep(2.5)
        released.set()
        await_counts(client, "long", handled=4, failures=0)


@check
def a_kill_of_the_leader_repeats_no_job(cluster: clusters.Cluster, client: Client) -> None:
    client.create_queue("kills")
    client.create_log("once")
    client.produce(*map(str, range(100)), log="kills")
    begun, killed = [], threading.Event()

    def handle(job: Job) -> None:
        begun.append(job.offset)
        job.produce("once", job.value)
        if job.offset == 0:
            killed.wait(HANG)
        if job.offset == 50:
            leader.kill()
            killed.set()

    leader = cluster.leader()
    with working(client.queue("kills", lease=LEASE), handle, concurrency=4):
        await_counts(client, "kills", handled=100, failures=0)
    equal((sorted(begun), sorted(map(int, values(client, "once")))), (list(range(100)), list(range(100))))


def main() -> int:
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
        with connect(cluster.leader(), timeout=HANG) as client:
            return check.run(cluster, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
