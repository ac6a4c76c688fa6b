"""The queues and the schedule of chaos.py. They begin after the upgrade."""

import collections
import concurrent.futures
import contextlib
import datetime
import json
import pathlib
import random
import signal
import sys
import time

import confluent_kafka as confluent

from harness import clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas
from harness.kafka.bank import settings
from harness.kafka.kafkaclients import stored
from harness.workers import exampleworkers

# The cluster's time can be behind when a job ends. Its id must outlast the correction.
ID_WINDOW_MS: int = 365 * 86_400_000
HANDLER: pathlib.Path = pathlib.Path(__file__).with_name("chaos_worker.py")


class RepeatingProducer(clusters.Producer):
    """Is not idempotent, so only a job's id keeps a repeated request from running it twice."""

    def add(self, record: pb.Record) -> None:
        request: pb.ProduceRequest = pb.ProduceRequest(log=self.log, record=record)
        self._retry(lambda timeout: self._stub(rpc.LogStub).Produce(request, timeout=timeout), within=150)


class Jobs:
    """Two producers add jobs with ids and delays. Workers, which are killed and frozen, write their names to "results".

    The workers are the Python library's, `python -m distlog work --processes`, and `queue work --post` with its application.
    A schedule adds jobs to the queue "ticks", whose worker writes their times to "times".
    """

    def __init__(self, cluster: kafkas.Cluster, stack: contextlib.ExitStack) -> None:
        self.cluster: kafkas.Cluster = cluster
        self.expected: list[bytes] = []  # the names of the acknowledged jobs, and of their follow-ups
        self.counts: collections.Counter[str] = collections.Counter()
        with cluster.policy.open("a") as policy:
            policy.write("p, root, *, work\n")
        question: pb.CheckAccessRequest = pb.CheckAccessRequest(object="jobs", action="work")
        within(15, lambda: all(rpc.AccessStub(Client(node).channel).CheckAccess(question, timeout=HANG).allowed
                               for node in cluster.nodes), "the servers have loaded the rule")
        client: Client = Client(cluster.leader(60))
        client.create("results")
        client.create("times")
        config: pb.QueueConfig = pb.QueueConfig(retry_delay_ms=100, id_window_ms=ID_WINDOW_MS)
        queues: rpc.QueuesStub = rpc.QueuesStub(client.channel)
        for name in "jobs", "ticks":
            queues.CreateQueue(pb.CreateQueueRequest(queue=name, config=config), timeout=HANG)
        queues.SetSchedule(pb.SetScheduleRequest(queue="ticks", schedule=pb.Schedule(name="tick", every_seconds=2)), timeout=HANG)
        cluster.await_topic("jobs", 1)
        cluster.await_topic("times", 1)
        self._with_ids: list[pb.Record] = []
        self._grpc: RepeatingProducer = RepeatingProducer(cluster, "jobs", None, log="jobs")
        self._grpc.also_retried |= {"DISK_FULL", "NOT_MEMBER"}
        self._kafka: confluent.Producer = confluent.Producer(settings(cluster, enable_idempotence=True, message_timeout_ms=0))
        self._thread = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))  # outlives the workers
        self._workers: list[exampleworkers.Worker] = list(self._thread.map(self._start, self._commands()))

    @staticmethod
    def _commands() -> list[list[str | pathlib.Path]]:
        port: str = str(clusters.free_ports(1)[0])
        python: list[str] = [sys.executable, "-B"]
        return [[*python, HANDLER], [*python, HANDLER, port],
                [*python, "-m", "distlog", "work", "jobs=chaos_worker:handle_or_crash", "--processes", "3", "--lease", "3s",
                 "--max-jobs-per-child", "20"],
                [*python, "-m", "distlog", "work", "ticks=chaos_worker:handle_tick", "--lease", "3s"],
                [servers.program("distlog-client"), "queue", "work", "jobs", "--post", f"http://127.0.0.1:{port}/",
                 "--concurrency", "3", "--lease", "3s"]]

    def _start(self, command: list[str | pathlib.Path]) -> exampleworkers.Worker:
        root: servers.Credentials = self.cluster.root
        return exampleworkers.Worker(
            self.cluster.workspace, command, PYTHONPATH=f"{servers.REPOSITORY / 'Sources/Client/Python'}:{HANDLER.parent}",
            DISTLOG_SERVERS=self.cluster.addresses(), DISTLOG_TIMEOUT="240s",
            DISTLOG_CERT=root.certificate, DISTLOG_KEY=root.key, DISTLOG_USER="", DISTLOG_PASSWORD="")

    def _job(self, has_id: bool) -> tuple[pb.Record, list[bytes]]:
        """Also returns the results that it must have."""
        self.counts["jobs"] += 1
        name: str = f"job-{self.counts['jobs']}"
        task: dict[str, object] = {"name": name, "sent": time.time(), "has_follow_up": random.random() < 0.1}
        headers: dict[str, str] = {"distlog-id": name} if has_id else {}
        delay: int = random.randrange(1, 10_000)
        if (kind := random.choice(["plain", "delay", "at"])) == "delay":
            task["delay_ms"], headers["distlog-delay"] = delay, f"{delay}ms"
        elif kind == "at":
            task["at_ms"] = at = int(time.time() * 1000) + delay
            moment: datetime.datetime = datetime.datetime.fromtimestamp(at / 1000, datetime.timezone.utc)
            headers["distlog-at"] = moment.isoformat(timespec="milliseconds")
        record: pb.Record = pb.Record(
            value=json.dumps(task).encode(), headers=[pb.Header(name=key, value=text.encode()) for key, text in headers.items()])
        return record, [name.encode(), *([f"{name}+".encode()] if task["has_follow_up"] else [])]

    def add(self) -> None:
        """Adds a job with an id over gRPC. Then one without, and a copy of a recent or an old one, over Kafka's protocol."""
        record, results = self._job(has_id=True)
        self._grpc.add(record)
        self._with_ids.append(record)
        self.expected += results
        record, results = self._job(has_id=False)
        for each in record, random.choice(self._with_ids[-random.choice([3, 30, 30_000]):]):
            self._kafka.produce("jobs", each.value, headers=[(header.name, header.value) for header in each.headers],
                                on_delivery=lambda error, _: equal(error, None, "the error of a job"))
        equal(self._kafka.flush(3 * HANG), 0, "jobs without a report")
        self.expected += results
        self.counts["copies"] += 1

    def disturb(self) -> None:
        """A worker that is frozen for 6 seconds loses its lease, and then reports results."""
        worker: exampleworkers.Worker = random.choice(self._workers)
        if random.random() < 0.3:
            self.counts["kills"] += 1
            worker.kill()
        else:
            self.counts["stops"] += 1
            worker.process.send_signal(signal.SIGSTOP)
            time.sleep(random.choice([0.5, 2, 6]))
            worker.process.send_signal(signal.SIGCONT)
        self._supervise()

    def _supervise(self) -> None:
        list(self._thread.map(exampleworkers.Worker.supervise, self._workers))
        with (self.cluster.workspace.path / "workers.log").open("rb") as log:
            equal([line for line in log if b"too early: " in line], [], "attempts that began early")

    @staticmethod
    def _results(node: clusters.Node) -> set[bytes]:
        found: collections.Counter[bytes] = collections.Counter(record.value for record in stored(node, "results"))
        equal([name for name, count in found.items() if count > 1], [], f"jobs with several results on {node.id}")
        return set(found)

    @staticmethod
    def _times(node: clusters.Node) -> list[float]:
        """Of the schedule's handled jobs."""
        times: list[float] = [float(record.value) for record in stored(node, "times")]
        repeated: list[float] = [each for each, count in collections.Counter(times).items() if count > 1]
        equal(repeated, [], f"times with several jobs on {node.id}")
        return times

    def await_results(self) -> None:
        """Waits for the jobs that were acknowledged until now, and for a scheduled one of a later time."""
        expected: set[bytes] = set(self.expected)
        began: float = time.time()

        def all_have_run() -> bool:
            self._supervise()
            return expected <= self._results(self.cluster.leader(60))
        within(30, all_have_run, "each job has a result")

        def goes_on() -> bool:
            self._supervise()
            return max(self._times(self.cluster.leader(60)), default=0) > began
        within(30, goes_on, "the schedule goes on")

    def _end_schedule(self) -> None:
        queues: rpc.QueuesStub = rpc.QueuesStub(Client(self.cluster.leader(60)).channel)
        info: pb.ScheduleInfo = queues.DeleteSchedule(pb.ScheduleRequest(queue="ticks", name="tick"), timeout=HANG)
        self.counts["scheduled"] = info.added
        self.counts["skipped times"] = info.skipped
        within(30, lambda: len(self._times(self.cluster.leader(60))) >= info.added, "each scheduled job has a result")

    def await_empty_queue(self) -> pb.QueueInfo:
        """The producers must have ended."""
        def empty() -> pb.QueueInfo | None:
            queues: rpc.QueuesStub = rpc.QueuesStub(Client(self.cluster.leader(60)).channel)
            info: pb.QueueInfo = queues.DescribeQueue(pb.DescribeQueueRequest(queue="jobs"), timeout=HANG)
            return None if info.counting or info.ready or info.delayed or info.running else info
        self.await_results()
        self._end_schedule()
        info: pb.QueueInfo = within(15, empty, "the queue is empty")
        self._supervise()
        equal((info.handled, info.dead), (len(self.expected), 0), "the numbers of handled and of dead jobs")
        true(info.duplicates >= self.counts["copies"], f"{info.duplicates} of {self.counts['copies']} copies were dropped")
        return info

    def compare(self, node: clusters.Node) -> None:
        """Each job has exactly one result, and none is left. Call it after `await_empty_queue`."""
        equal(sorted(self._results(node) ^ set(self.expected)), [], f"missing and unexpected results on {node.id}")
        equal([record.value for record in stored(node, "jobs")], [], f"unfinished jobs on {node.id}")
        equal(len(self._times(node)), self.counts["scheduled"], f"the number of scheduled jobs with a result on {node.id}")
