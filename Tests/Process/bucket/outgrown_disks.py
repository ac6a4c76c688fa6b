"""History outgrows the disks: three servers, each on a file system of eight segments.

    outgrown_disks.py [--disk tmpfs|ext4] [--segment-mib N] [--segments N] [CHECK...]

The long form writes 5 GiB to disks of 512 MiB. ext4 needs root, tmpfs a user namespace; without, the script prints NOT TRIED.
"""

# ci:
# long: --disk ext4 --segment-mib 64 --segments 80

import argparse
import contextlib
import json
import random
import sys
import zlib

import confluent_kafka as confluent
import grpc

from harness import checks, servers, testclock
from harness.bucket import buckets
from harness.checks import equal, true, within
from harness.clients import stubs, web
from harness.clients.logclient import Client
from harness.clients.streams import Stream
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkaclients, kafkas
from harness.storage import ext4
from harness.storage.smalldisks import LONG, MIB, small_disks

check = checks.Checks()


def digest(values, size=0, checksum=0):
    for value in values:
        size, checksum = size + len(value), zlib.crc32(value, checksum)
    return size, checksum


class History:
    """A log of records that do not compress. Only their digest is kept."""

    def __init__(self, disks):
        self.disks, self.count, self.digest = disks, 0, digest([])
        self.size = min(disks.segment // 16, MIB // 2)
        disks.client.create("history")

    def accepts(self):
        value = random.Random(self.count).randbytes(self.size)
        try:
            self.disks.client.produce("history", value, expected_offset=self.count)
        except grpc.RpcError as error:
            reason = stubs.Failure(error).info.reason
            # A full leader hands over. Then an earlier attempt may turn out to be stored.
            if reason != "OFFSET_MISMATCH":
                true(reason in ("DISK_FULL", "OUTCOME_UNKNOWN", "NO_LEADER", "NOT_LEADER"), f"refusal: {error}")
                return False
        self.count, self.digest = self.count + 1, digest([value], *self.digest)
        return True

    def write(self, segments):
        for _ in range(segments * self.disks.segment // self.size):
            within(LONG, self.accepts, f"record {self.count} is stored")

    def settle(self):
        self.disks.cluster.await_followers().client("cluster", "health", "--wait", "--lag", "0", "--timeout", "60s")


def over_grpc(node):
    request = pb.ConsumeRequest(log="history", stop=pb.STOP_END, max_records=100, consistency=pb.READ_LINEARIZABLE)
    for answer in Client(node).log.ConsumeStream(request):
        yield from (record.value for record in answer.records)


def over_http(node, count):
    stream, position = Stream(node, name="history"), "-1"
    connection = stream.begin(f"offset={position}")
    while True:
        answer = web.Answer(connection.getresponse())
        equal(answer.status, 200, f"the status at {position}")
        yield answer.body
        if int(position := answer.headers["stream-next-offset"]) == count:
            return
        connection.request("GET", stream.path(f"offset={position}"))


def over_kafka(cluster, count):
    with contextlib.closing(confluent.Consumer(cluster.librdkafka(
            group_id="none", enable_auto_commit=False, auto_offset_reset="error", fetch_queue_backoff_ms=10))) as consumer:
        consumer.assign([confluent.TopicPartition("history", 0, 0)])
        for _ in range(count):
            yield kafkaclients.take(consumer, 1)[0].value()


def is_complete(node, history):
    with contextlib.suppress(grpc.RpcError):
        client = Client(node)
        # In this order: a snapshot that does not wait for the bucket brings the end offset, and leaves a gap.
        end = client.offsets("history")[1]
        status = rpc.ClusterStub(client.channel).GetStatus(pb.GetStatusRequest(), timeout=LONG)
        return end == history.count and "INCOMPLETE" not in [alarm.kind for alarm in status.alarms]


def received_bytes(node):
    """From the bucket, from other servers, and from its own files."""
    stream = Stream(node)
    lines = web.ask(stream.port, path="/metrics", tls=stream.tls).body.decode().splitlines()
    (line,) = (line for line in lines if line.startswith("distlog_bucket_received_bytes_total"))
    return int(line.split()[1]) + node.io()["rchar"]


@check
def the_disks_take_many_times_their_size(options, disks, bucket, history):
    history.write(options.segments)
    history.settle()


@check
def an_outage_fills_the_disks_and_writes_resume_after_it(options, disks, bucket, history):
    with bucket.proxy.down():
        if checks.scaled(False, True):
            disks.cluster.client("log", "create", "held", "--retention-records", "1", "--retain-for-cursors", "on")
            Client(disks.cluster.leader()).cursors.CommitCursor(pb.CommitCursorRequest(log="held", name="slow"), timeout=LONG)
            disks.fill("held")
            testclock.sleep(65)  # without a bucket, the hold ends after 60 s
            equal(disks.client.offsets("held")[0], 0, "the start of the held log")
            disks.cluster.client("log", "delete", "held", "--yes")
            history.write(1)
        while history.accepts():
            pass
        within(LONG, lambda: not history.accepts() and disks.alarms("DISK_FULL"), "the disks are full")
    history.write(1)
    history.settle()


@check
def every_port_reads_all_of_it(options, disks, bucket, history):
    first, second = disks.nodes[1:]
    equal(digest(over_grpc(first)), history.digest, "gRPC")
    equal(digest(over_http(second, history.count)), history.digest, "HTTP")
    equal(digest(over_kafka(disks.cluster, history.count)), history.digest, "Kafka")


@check
def a_new_server_copies_only_what_is_not_in_the_bucket(options, disks, bucket, history):
    node = disks.cluster.another()
    # A fifth of its large disk would hold everything, so it would begin to fetch the evicted records once it has caught up.
    node.flags = [f"{3 * options.segment_mib}MiB" if flag == "20%" else flag for flag in node.flags]
    node.start()
    within(LONG, lambda: is_complete(node, history), "the new server has caught up")
    copied = received_bytes(node)
    print(f"  it has read {copied / MIB:.1f} MiB for a history of {history.digest[0] / MIB:.0f} MiB", file=sys.stderr)
    true(copied < max(history.digest[0] // 10, 10 * MIB), f"it has read {copied} bytes")
    equal(digest(over_grpc(node)), history.digest, "its records")


@check
def a_damaged_list_of_evicted_packs_is_repaired(options, disks, bucket, history):
    node = disks.nodes[3]
    equal(node.terminate(), 0, "exit code")
    (manifest,) = node.data.glob("logs/*/manifest")
    manifest.write_bytes(bytes(100))
    node.start()
    within(LONG, lambda: manifest.exists() and manifest.stat().st_size > 100 and is_complete(node, history), "the repair")
    disks.cluster.await_followers()  # the repair needs no leader, but the read does
    equal(next(over_grpc(node)), random.Random(0).randbytes(history.size), "the first record")
    equal(json.loads(disks.cluster.client("-o", "json", "bucket", "verify", timeout=600))["damaged"], [])


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--disk", choices=["tmpfs", "ext4"], default="tmpfs")
    parser.add_argument("--segment-mib", type=int, default=1)
    parser.add_argument("--segments", type=int, default=10)
    parser.add_argument("only", nargs="*")
    options = parser.parse_args()
    if not ext4.inside_own_mounts(as_root=options.disk != "tmpfs"):
        print(f"NOT TRIED: no {options.disk} can be mounted here")
        return 0
    checks.give_up_after(150 + 20 * options.segment_mib)
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        bucket = store.bucket()
        # No round begins by the clock.
        flags = bucket.flags(interval="1h", local_bytes="20%")
        with small_disks(options.disk, options.segment_mib * MIB, (8, 8, 8), *flags, make=kafkas.Cluster) as disks:
            disks.start()
            try:
                return check.run(options, disks, bucket, History(disks), only=options.only)
            finally:
                del disks.nodes[3:]  # it has no disk to unmount


if __name__ == "__main__":
    sys.exit(main())
