"""A bucket that cannot be read is no reason to report a loss, or to advise a truncation."""

# ci:

import contextlib
import functools
import shutil
import sys

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.restorepoints import LOCAL, await_point, restore, status
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage.packedlogs import noise
from harness.storage.packfiles import alarms, files, sole_packs
from harness.workers.groupcalls import Group

check = checks.Checks()
BATCH = [b"%d" % number for number in range(20)]
FLAGS = ["--storage-segment-bytes", "1MiB", "--storage-pack-after", "1s"]


class Scene:
    """A single server with a bucket."""

    def __init__(self, workspace, bucket, logs):
        self.bucket = bucket
        self.cluster = clusters.Cluster(workspace, 1, 1, flags=[*FLAGS, *self.bucket.flags(**LOCAL)])
        self.node = self.cluster.nodes[0]
        self.start()
        for log in logs:
            self.client.create(log)

    def start(self):
        self.client = Client(self.cluster.start().leader())

    def restart(self):
        """Empties the server's caches."""
        equal(self.node.terminate(), 0, "the exit code")
        self.start()

    def evict(self):
        """Afterwards only the bucket has the records so far, and nothing more is uploaded."""
        await_point(self.cluster, self.bucket)
        self.node.kill()
        shutil.rmtree(self.node.data)
        restore(self.bucket, "--data-dir", self.node.data)
        self.start()

    def pack(self, log, value):
        self.client.produce(log, value)

        def is_packed():
            with contextlib.suppress(FileNotFoundError):
                return not any(value[:64] in each.read_bytes() for each in files(self.node, "*.store"))
        within(30, is_packed, "the record is packed")

    def incomplete(self):
        answer = rpc.ClusterStub(self.client.channel).GetStatus(pb.GetStatusRequest(), timeout=HANG)
        return "".join(alarm.message for alarm in answer.alarms if alarm.kind == "INCOMPLETE")

    def handle(self, log, count):
        """A new group of several logs handles the first records of one."""
        group = Group(self.client, f"{log}-{count}").join(log, "silent", start={"start": pb.START_EARLIEST}, slots=1)
        group.beat()
        group.move(group.positions()[count - 1] + 1)

    def rest(self, name):
        """What a group has left: the records, the logs with losses, and the losses in its description."""
        group = Group(self.client, name)
        info = group.call("DescribeGroup")
        values, losses, positions = [], set(), [info.slots[0].state.position]
        while positions[0] < info.end_position:
            page = group.call("ReadGroup", slots=[0], positions=positions)
            values += [record.value for batch in page.batches for record in batch.records]
            losses |= {loss.log for loss in page.losses}
            positions = page.positions
        return values, losses, info.lost

    def position(self, log, count):
        """Where a reader of several logs stands after the first records of one."""
        answers = self.client.in_order(log, "silent", start=pb.START_EARLIEST, max_records=1)[1]
        return [answer.position for answer in answers if answer.HasField("record")][count - 1]


def with_logs(*logs):
    """Makes a check that gets a new scene."""
    def declare(function):
        @functools.wraps(function)
        def run(store):
            with servers.Workspace() as workspace:
                function(Scene(workspace, store.bucket(), logs))
        return run
    return declare


@check
@with_logs("intact", "victim")
def the_alarm_for_a_lost_pack_names_only_logs_that_it_had(scene):
    for log in "intact", "victim":
        scene.client.produce(log, *BATCH)
    scene.evict()
    scene.pack("victim", noise(900_000))  # so large that its pack is not merged with the next
    scene.client.produce("victim", b"later")
    scene.pack("intact", later := noise(200_000, seed=1))
    scene.node.kill()
    max(sole_packs(scene.node), key=lambda path: path.stat().st_size).unlink()

    with scene.bucket.proxy.down():
        scene.start()
        text = within(30, lambda: ("truncate" in (text := scene.incomplete()) or "cannot read" in text) and text, "the alarm")
        true("truncate" not in text and "Delete nothing" in text, text)
    text = within(30, lambda: "truncate" in (text := scene.incomplete()) and text, "the alarm names a log")
    true("truncate the log victim before offset 21. The loss is within offset 20. " in text, text)
    true("also deletes offsets 0-19" in text, text)
    scene.client.truncate("victim", 21)
    within(30, lambda: "INCOMPLETE" not in alarms(scene.node), "the alarm ends")
    true(scene.client.read("intact") == [*BATCH, later], "the intact log has all records")
    equal(scene.client.read("victim"), [b"later"])


@check
@with_logs("silent", "middle", "boundary", "emptied")
def readers_go_on_after_a_truncation_during_an_outage(scene):
    starts = {"default": 10, "middle": 10, "boundary": 20, "emptied": 20}
    for log, start in starts.items():
        scene.client.produce(log, *BATCH)
        for count in start - 1, start:
            scene.handle(log, count)
    scene.client.produce("boundary", b"next")
    scene.evict()
    positions = {(log, count): scene.position(log, count) for log, start in starts.items() for count in (start - 1, start)}
    size = scene.client.describe("boundary").bytes
    scene.restart()
    with scene.bucket.proxy.down():
        for log, start in starts.items():
            scene.client.truncate(log, start)

    def check_readers():
        for log, start in starts.items():
            rest = BATCH[start:] + [b"next"] * (log == "boundary")
            equal(scene.rest(f"{log}-{start}"), (rest, set(), 0), f"the group that has passed the deleted records of {log}")
            equal(scene.rest(f"{log}-{start - 1}"), (rest, {log}, 1), f"the group that has missed one of {log}")
            for count in start - 1, start:
                records, answers = scene.client.in_order(
                    log, "silent", position=positions[log, count], on_truncated=pb.ON_TRUNCATED_EARLIEST)
                equal(([value for *_, value in records], any(answer.lost_records for answer in answers)), (rest, count < start),
                      f"the reader after {count} records of {log}")
    check_readers()
    within(30, lambda: scene.client.describe("boundary").bytes < size, "retention has looked the start up")
    check_readers()
    # The packs that the server fetches back lack the deleted batches.
    scene.node.flags[scene.node.flags.index("--bucket-local-bytes") + 1] = "all"
    scene.restart()
    within(30, lambda: not any(each["evictedIndex"] for each in status(scene.cluster)["servers"]), "the records are fetched back")
    check_readers()


@check
@with_logs("silent", "junk")
def the_default_log_keeps_the_place_of_its_last_record_through_an_outage(scene):
    scene.client.produce("default", *BATCH)
    for count in 19, 20:
        scene.handle("default", count)
    # Retention drops evicted entries together with a closed segment, so packing must not take that first.
    scene.node.flags[scene.node.flags.index("--storage-pack-after") + 1] = "1h"
    scene.evict()
    for _ in range(3):
        scene.client.produce("junk", bytes(600_000))
    scene.client.delete("junk")
    with scene.bucket.proxy.down():
        scene.client.truncate("default", 20)
    within(30, lambda: not any(each["evictedIndex"] for each in status(scene.cluster)["servers"]), "the entries are removed")
    equal([scene.rest(f"default-{count}") for count in (19, 20)], [([], {"default"}, 1), ([], set(), 0)])


if __name__ == "__main__":
    checks.give_up_after(240)
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        sys.exit(check.run(store, only=sys.argv[1:]))
