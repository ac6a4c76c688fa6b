"""Every port reads records that are only in the bucket, and none skips any while the store fails.

The server is restored from the bucket, so it has no records of its own but those of the log "local".
"""
# ci:

import collections
import json
import pathlib
import random
import shutil
import subprocess
import sys
from concurrent import futures

import grpc

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.checks import HANG, equal, true
from harness.clients import stubs, web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas, rawkafka

check = checks.Checks()
VALUES = [random.Random(number).randbytes(2000).hex().encode() for number in range(60)]
FIRST_MS = 1_700_000_000_000
PARTITIONS = 20  # more than the loads that a client may have
STORAGE_ERROR = "KAFKA_STORAGE_ERROR"


class ReadError(Exception):
    """With the reason, and the message if the port has one."""


class Scene:
    def __init__(self, workspace, bucket):
        self.bucket, self.proxy = bucket, bucket.proxy
        self.cluster = kafkas.Cluster(workspace, 1, [*clusters.CALM, *bucket.flags(interval="300ms", local_bytes="0")],
                                      rules="p, other, *, consume")
        self.node = self.cluster.nodes[0]
        self.restart()
        self.fill()
        self.node.kill()
        shutil.rmtree(self.node.data)
        subprocess.run([servers.program("distlogd"), "restore", "--from-bucket", "--data-dir", self.node.data, *bucket.flags()],
                       check=True, stdout=subprocess.DEVNULL, timeout=HANG)
        self.restart()
        self.client.produce("local", b"new")

    def restart(self):
        """Empties the server's caches."""
        if self.node.is_up():
            equal(self.node.terminate(), 0, "the exit code")
        self.cluster.start()
        self.client = Client(self.cluster.leader())
        self.groups = rpc.GroupsStub(self.client.channel)

    def fill(self):
        for log in "old-a", "old-b", "local", "letters":
            self.client.create(log)
        for name, source in ("one", "old-a"), ("several", "old-*"), ("failing", "old-b"):
            self.groups.CreateGroup(pb.CreateGroupRequest(
                group=name, config={"logs": [source], "slots": 1, "dead_letter_log": "letters"}), timeout=HANG)
        records = [pb.Record(key=b"k%d" % (number % 10), value=value, timestamp_unix_nano=(FIRST_MS + number) * 10**6)
                   for number, value in enumerate(VALUES)]
        for first in range(0, len(records), 5):
            for log in "default", "old-a", "old-b":
                self.client.log.Produce(pb.ProduceRequest(log=log, records=records[first:first + 5]), timeout=HANG)
        self.cluster.await_brokers().create("topic", PARTITIONS)
        with self.cluster.raw() as kafka:
            for partition in range(PARTITIONS):
                equal(rawkafka.error(kafka.produce("topic", rawkafka.batch(*VALUES[partition:partition + 2]), partition)), None)
        checks.within(20, lambda: self.json("bucket", "status")["state"] == "current", "all records are uploaded")

    def json(self, *words):
        return json.loads(self.cluster.client("-o", "json", *words))

    def http(self, path):
        answer = web.ask(self.node.http_port, path=path, tls=self.cluster.tls(), timeout=HANG)
        if answer.status != 200:
            equal(answer.status, 503 if answer.reason() == "NOT_READY" else 500, "the status")
            raise ReadError(answer.reason(), answer.body.decode())
        return answer

    def pages(self, query):
        values, place = [], "-1"
        while True:
            answer = self.http(f"/v1/stream/{query}&view=records&offset={place}")
            values += [record["value"].encode() for record in answer.json()]
            place = answer.headers["stream-next-offset"]
            if answer.headers["stream-up-to-date"]:
                return values

    def group(self, name):
        values, positions = [], [0]
        while True:
            page = self.groups.ReadGroup(pb.ReadGroupRequest(group=name, slots=[0], positions=positions), timeout=HANG)
            equal(list(page.losses), [], "losses")
            values += [record.value for batch in page.batches for record in batch.records]
            positions = page.positions
            if positions[0] >= page.end_position:
                return values

    def fetch(self, topic, partitions=1, wait_ms=10_000):
        values = [[] for _ in range(partitions)]
        with self.cluster.raw(self.node) as kafka:
            def has_all():
                found = fetch(kafka, {topic: list(map(len, values))}, wait_ms)[topic]
                for own, partition in zip(values, found, strict=True):
                    own += [record.value for record in rawkafka.records(served(partition))]
                return list(map(len, values)) == [partition.high_watermark for partition in found]
            checks.within(20, has_all, f"{topic} is read")
        return values

    def list_offset(self, time):
        with self.cluster.raw(self.node) as kafka:
            return served(kafka.list_offset("old-a", time)).offset


def fetch(kafka, offsets, wait_ms):
    answer = kafka.ask("Fetch", max_wait_ms=wait_ms, min_bytes=1, topics=[{"topic": topic, "partitions": [
        {"partition": number, "fetch_offset": offset, "partition_max_bytes": 1 << 20} for number, offset in enumerate(own)]}
        for topic, own in offsets.items()])
    return {topic.topic: topic.partitions for topic in answer.responses}


def served(partition):
    if partition.error_code:
        raise ReadError(rawkafka.error(partition), "")
    return partition


def reads(scene):
    """For each kind of read, a function and its result."""
    client, time = scene.client, (FIRST_MS + 37) * 10**6
    both = [value for first in range(0, len(VALUES), 5) for value in VALUES[first:first + 5] * 2]
    pairs = [VALUES[partition:partition + 2] for partition in range(PARTITIONS)]
    preview = pb.DescribeLogRequest(name="old-a", preview={"compact": pb.TOGGLE_ON})
    found = {
        "several logs": (lambda: [value for *_, value in client.in_order("old-*", start=pb.START_EARLIEST)[0]], both),
        "group of one log": (lambda: scene.group("one"), VALUES),
        "group of several": (lambda: scene.group("several"), both),
        "preview": (lambda: client.logs.DescribeLog(preview, timeout=HANG).preview_removed_records, 50),
        "HTTP": (lambda: scene.pages("old-a?encoding=text"), VALUES),
        "HTTP of a topic": (lambda: scene.pages("topic?encoding=text&partitions=all"), [one for pair in pairs for one in pair]),
        "Kafka: batches": (lambda: scene.fetch("topic", PARTITIONS), pairs),
        "Kafka: time": (lambda: scene.list_offset(FIRST_MS + 37), 37),
        "Kafka: highest time": (lambda: scene.list_offset(-3), 59)}

    def of(log):
        return {
            f"stream of {log}": (lambda: client.read(log), VALUES),
            f"record of {log}": (lambda: client.log.Consume(pb.ConsumeRequest(log=log, offset=41), HANG).record.value,
                                 VALUES[41]),
            f"filter of {log}": (lambda: client.read(log, key_filter=b"k3"), VALUES[3::10]),
            f"time in {log}": (lambda: client.read(log, start=pb.START_TIMESTAMP, start_timestamp_unix_nano=time), VALUES[37:]),
            f"get of {log}": (lambda: client.log.GetLatest(pb.GetLatestRequest(log=log, key=b"k4"), HANG).record.value,
                              VALUES[54]),
            f"Kafka: {log}": (lambda: scene.fetch(log), [VALUES])}
    return found | of("default") | of("old-a")


def begin(scene):
    """Starts all reads. Returns the future and the right result of each."""
    pool = futures.ThreadPoolExecutor(32)
    begun = {name: (pool.submit(read), result) for name, (read, result) in reads(scene).items()}
    pool.shutdown(wait=False)
    return begun


def all_succeed(begun):
    wrong = {name: future.exception() for name, (future, result) in begun.items()
             if future.exception() or future.result() != result}
    equal(wrong, {}, "the reads with a wrong result")


def all_fail(begun, code, reason):
    for name, (future, _) in begun.items():
        true(future.exception(), f"{name} has succeeded")
        if isinstance(future.exception(), grpc.RpcError):
            stubs.expect(future.result, code, reason)
            true("packs/" in future.exception().details(), f"{name} names no object: {future.exception().details()}")
        else:
            equal(future.exception().args[0], STORAGE_ERROR if name.startswith("Kafka") else reason, name)


def of_packs(request):
    return request.name.startswith("packs/")


@check
def a_consumer_gives_up_at_its_timeout_despite_heartbeats(scene):
    with scene.proxy.damage(only=of_packs):
        equal(scene.cluster.client("consume", "--log", "old-*", "--timeout", "2s", code=75, says="bucket verify"), b"")


@check
def reads_fail_with_the_store_and_recover_with_it(scene):
    for fault in scene.proxy.down, scene.proxy.damage:
        with fault(only=of_packs):
            begun = begin(scene)
            true(all(group.lag > 0 for group in scene.groups.ListGroups(pb.ListGroupsRequest(), HANG).groups), "no group is done")
            all_fail(begun, grpc.StatusCode.UNAVAILABLE, "NOT_READY")

    def without_failures():
        # A Fetch may get the failure of an earlier one's load, even after a success: each event loop keeps its own.
        begun = begin(scene)
        return not any([future.exception() for future, _ in begun.values()]) and begun
    all_succeed(checks.within(20, without_failures, "no read fails"))


@check
def nothing_else_waits_for_a_store_that_hangs(scene):
    with scene.proxy.hang(only=of_packs):
        scene.restart()
        client, begun = scene.client, begin(scene)
        checks.within(10, lambda: scene.proxy.hanging, "reads wait for the store")
        stream = client.stream(log="old-b", offset=7, heartbeat_ms=100)
        groups = scene.groups.ListGroups.future(pb.ListGroupsRequest(), HANG)
        logs = client.logs.ListLogs.future(pb.ListLogsRequest(), HANG)
        for beat in next(stream), next(stream):
            equal((beat.heartbeat, beat.next_offset), (True, 7), "a heartbeat")
        equal(client.read("local", start=pb.START_TIMESTAMP, start_timestamp_unix_nano=1, omit_values=True), [b""])
        with scene.cluster.raw(scene.node) as kafka:
            found = fetch(kafka, {"topic": [0] * PARTITIONS, "local": [0]}, 30_000)
        equal([record.value for record in rawkafka.records(found["local"][0])], [b"new"])
        equal([rawkafka.records(served(partition)) for partition in found["topic"]], [[]] * PARTITIONS)
        scene.http("/metrics")
        equal((len(groups.result().groups), logs.result().logs[0].end_offset), (3, len(VALUES)), "the lists")
        equal([name for name, (future, _) in begun.items() if future.done()], [], "the reads that have ended")
    all_succeed(begun)
    equal(next(answer for answer in stream if answer.records).records[0].value, VALUES[7])
    stream.cancel()


@check
def a_subject_with_many_reads_holds_up_neither_another_nor_a_stop(scene):
    scene.restart()
    clusters.issue(scene.cluster.workspace, "other")
    request = pb.ConsumeRequest(log="default")
    with scene.proxy.hang(only=of_packs, times=16):
        waiting = [scene.client.log.Consume.future(request, HANG) for _ in range(40)]
        checks.within(10, lambda: scene.proxy.hanging == 16, "one subject has all threads that it may have")
        equal(Client(scene.node, "other").read("old-a"), VALUES)
        equal(collections.Counter(call.done() for call in waiting), {False: 40}, "whether its reads have ended")
        for call in waiting:
            call.cancel()
        scene.restart()


@check
def threads_end_after_their_reads(scene):
    def threads():
        return len(list(pathlib.Path(f"/proc/{scene.node.pid}/task").iterdir()))
    scene.restart()
    with scene.proxy.hang(only=of_packs, times=16):
        waiting = [scene.client.log.Consume.future(pb.ConsumeRequest(log="default"), HANG) for _ in range(40)]
        checks.within(10, lambda: scene.proxy.hanging == 16, "16 threads wait for the store")
        busy = threads()
    equal({call.result().record.value for call in waiting}, {VALUES[0]})
    # Other threads start with their first job, which may come in the meantime.
    checks.within(30, lambda: threads() <= busy - 10, "they have ended")
    equal(scene.client.read("old-a"), VALUES)


@check
def short_waits_make_progress_with_a_slow_store(scene):
    with scene.proxy.delay(0.05):
        equal(scene.fetch("old-a", wait_ms=1), [VALUES])
        request = pb.ConsumeRequest(offset=41, wait_ms=1)
        equal(checks.within(10, lambda: scene.client.log.Consume(request, HANG).record.value, "a record"), VALUES[41])


@check
def groups_have_their_lag_and_dead_letters(scene):
    scene.restart()
    own = scene.groups.JoinGroup(pb.JoinGroupRequest(group="failing"), HANG)
    step = {"epoch": own.slots[0].epoch, "to_position": 30, "error": "bad", "never_retry": True}
    commit = pb.CommitGroupRequest(group="failing", member_id=own.member_id, progress=[step])
    with scene.proxy.damage(only=of_packs):
        stubs.expect(lambda: scene.groups.CommitGroup(commit, HANG), grpc.StatusCode.UNAVAILABLE, "NOT_READY")
    scene.groups.CommitGroup(commit, HANG)
    equal(scene.client.read("letters"), [VALUES[30]])

    def lag():
        info = scene.groups.DescribeGroup(pb.DescribeGroupRequest(group="several"), HANG)
        return info.lag, info.oldest_waiting_unix_nano
    checks.within(10, lambda: lag() == (2 * len(VALUES), FIRST_MS * 10**6), "the group has its exact lag")


@check
def a_lost_object_is_data_loss(scene):
    for name in scene.bucket.list("packs/"):
        scene.bucket.delete(name)
    scene.restart()
    all_fail(begin(scene), grpc.StatusCode.DATA_LOSS, "BUCKET_DAMAGED")


@check
def verify_skips_evicted_records_and_deleting_needs_none(scene):
    for log in "default", "old-a":
        scene.client.produce(log, b"one", b"two")
        found = scene.json("cluster", "verify", "--log", log)
        equal((found["records"], found["evictedOffsets"]), (2, len(VALUES)), f"compared and skipped of {log}")
    scene.client.truncate("old-a", len(VALUES))
    equal(scene.client.read("old-a"), [b"one", b"two"])
    scene.client.delete("old-b")


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        sys.exit(check.run(Scene(workspace, store.bucket()), only=sys.argv[1:]))
