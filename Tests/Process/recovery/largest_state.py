"""A follower catches up by a snapshot in which every table is at its limit (docs/limits.md), with the longest names.

    largest_state.py [--divisor N]

Clients would need hours to make that state, so it is written into the checkpoints of two stopped servers. The whole takes
12 GiB of memory. A part of it shows whether the whole fits in a snapshot and a backup.
"""

# ci: --divisor 500
# long: --divisor 1

import argparse
import struct
import sys
import time

from aiokafka.record.util import calc_crc32c
from grpc import StatusCode as Code

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.workers.groupcalls import Group, refused

check = checks.Checks()
(raft,) = stubs.generate("raft_pb2")
MAX_STATE_BYTES = 3 << 30
MIB = 1 << 20
MAX_VECTOR_BYTES = 256 * MIB  # deletion vectors, which the tables here lack
HOUR_MS = 3_600_000
LARGE = 1 << 40
PATIENCE = 600  # seconds; a server needs a while to load the whole state


def name(number, length=128):
    return f"n{number}-".ljust(length, "x")


def subject(number):
    return name(number % 100, 262)


def tables(divisor):
    """Yields pieces of a serialized `Checkpoint`."""
    def each(field, limit, make):
        return b"".join(raft.Checkpoint(**{field: [make(n)]}).SerializeToString() for n in range(1, limit // divisor + 1))

    logs = 100_000 // divisor
    labels = {name(n, 32): name(n, 32) for n in range(16)} | {f"kafka:{name(n, 26)}": name(n, 10) for n in range(48)}
    settings = raft.LogSettings(content_type=name(0), labels=labels, keep_batches=1)
    stream = raft.StreamState(order=name(0), producers=[{"id": name(n), "epoch": LARGE, "sequence": LARGE} for n in range(2)])
    yield each("logs", 100_000, lambda n: {
        "id": n, "name": name(n, 249), "settings": settings, "stream": stream, "creator": subject(n)})
    yield each("producers", 100_000, lambda n: {
        "producer": {"id": LARGE + n, "subject": subject(n), "name": name(n)},
        "requests": [0, 1000, MIB, MIB] * 64, "logs": [n] * 64})
    yield each("cursors", 10_000, lambda n: {
        "name": name(n), "revision": 1, "metadata": name(n, 256), "log": n, "creator": subject(n)})
    # Kafka's offsets, producers and members reach their limits on number and on size together.
    yield each("cursors", 100_000, lambda n: {
        "name": f"kafka:k{(n + 9) // 10}", "revision": 1, "metadata": name(n, 590), "log": n})
    yield each("sequences", 500_000, lambda n: {
        "producer": LARGE + n, "log": 1 + n % logs, "subject": name(n % 2, 100), "idle_from": 1,
        "batches": [LARGE, 1000, LARGE] * 5})
    yield each("kafka_groups", 10_000, lambda n: {
        "name": f"k{n}", "creator": subject(n), "phase": 3, "generation": 1,
        "protocol_type": name(0, 255), "protocol_name": name(0, 255),
        "leader": "m", "members": [{"id": "m", "subject": subject(n), "session_ms": HOUR_MS, "assignment": bytes(6300)}]})
    # 16 MiB of ids, and 16 MiB of pending offsets in the 10,000 open ones.
    pending = {"status": 1, "offsets": [{"name": "kafka:k1", "revision": 1, "metadata": name(0, 1600), "log": 1}]}
    yield each("transactions", 100_000, lambda n: {
        "id": name(n, 80), "subject": name(n % 100, 7), "producer": LARGE + n, "timeout_ms": HOUR_MS, "since": 1,
        **({} if n % 10 else pending)})
    members = [raft.GroupMemberState(id=LARGE + n, name=name(n), subject=subject(n), session_ms=HOUR_MS) for n in range(10)]
    slots = [raft.GroupSlotState(slot=n, owner=LARGE + n % 10, epoch=LARGE, attempts=int(n == 0)) for n in range(100)]
    source = sorted(name(n, 163) for n in range(1, 101))
    yield each("groups", 10_000, lambda n: {
        "name": name(n), "origin": {"id": n, "subject": subject(n), "logs": source, "slots": 100},
        "joined": members, "slots": slots,
        "settings": {"session_ms": HOUR_MS, "processing_limit_ms": HOUR_MS, "max_attempts": 5, "retry_ms": 200},
        "suspects": [{"log": name(1), "error": name(0, 1024)}]})


def all_start_offsets():
    """A change of the first group, which is stored after it."""
    offsets = [number for log in range(100_000) for number in (LARGE + log, LARGE)]
    return raft.Checkpoint(groups=[{"name": name(1), "started_as_of": 1, "start_offsets": offsets}]).SerializeToString()


def check_start_offsets_are_limited(client):
    logs = [name(2, 249), name(3, 249)]
    client.produce_all(*(pb.ProduceRequest(log=log, record={"timestamp_unix_nano": stamp})
                         for log, stamp in zip(logs, (LARGE, 1), strict=True)))
    group, start = Group(client, name(2)), {"start": pb.START_TIMESTAMP, "timestamp_unix_nano": LARGE}
    group.call("DeleteGroup")
    refused(lambda: group.call("CreateGroup", config={"logs": logs}, start=start), "TOO_MANY_GROUPS", Code.RESOURCE_EXHAUSTED)
    group.call("CreateGroup", config={"logs": logs})
    refused(lambda: group.call("ResetGroup", start=start), "TOO_MANY_GROUPS", Code.RESOURCE_EXHAUSTED)


def body_of(path):
    with open(path, "rb") as file:
        return file.read(struct.unpack("<12xI", file.read(16))[0])


def oldest_checkpoint(node):
    return min(node.data.glob("logs/*/*.checkpoint"))


def add_to_checkpoint(node, more):
    """docs/internals/storage.md has the format."""
    path = oldest_checkpoint(node)
    body = body_of(path)
    for file in node.data.glob("logs/*/*checkpoint"):
        file.unlink()
    covered = struct.pack("<II", 2, len(body) + len(more)) + body + more
    copy = [b"DLCP", struct.pack("<I", calc_crc32c(covered)), covered, bytes(-(8 + len(covered)) % 4096)]
    with open(path, "wb") as file:
        file.writelines(copy * 2)


@check
def a_follower_catches_up_with_the_largest_state(workspace, divisor):
    cluster = clusters.Cluster(workspace, flags=["--storage-segment-bytes", "1MiB", *clusters.CALM]).start()
    cluster.client("cluster", "upgrade", "--yes")
    leader = cluster.leader()
    late, other = (node for node in cluster.nodes if node is not leader)
    late.kill()
    for _ in range(3):
        Client(leader).produce("", bytes(700_000))
    Client(leader).truncate("", 3)
    for node in leader, other:
        within(PATIENCE, lambda node=node: len(list(node.data.glob("logs/*/*.store"))) == 1, "segments are removed")
    more = b"".join(tables(divisor))
    # The rest is for what has no fixed limit, and is small: links to records, deleted logs, waiting dead letters.
    true(len(more) * divisor + MAX_VECTOR_BYTES < MAX_STATE_BYTES / 2, f"the state takes {len(more) * divisor // MIB} MiB")
    for node in other, leader:
        equal(node.terminate(), 0, "exit code")
        add_to_checkpoint(node, more + all_start_offsets())
    for node in leader, other:
        node.begin()
    for node in leader, other:
        node.await_ready(PATIENCE)
    begun = time.monotonic()
    late.start(PATIENCE)
    within(PATIENCE, lambda: list(late.data.glob("logs/*/*.checkpoint")), "the snapshot is installed")
    Client(cluster.leader(within=PATIENCE)).produce(name(1, 249), b"after")
    cluster.client("cluster", "health", "--wait", "--timeout", "200s", timeout=PATIENCE)
    within(PATIENCE, lambda: Client(late).read(name(1, 249)) == [b"after"], "the follower has caught up")
    print(f"  {len(more) // MIB} MiB of state; caught up after {time.monotonic() - begun:.0f} s", file=sys.stderr)
    check_start_offsets_are_limited(Client(cluster.leader()))
    for node in cluster.nodes:
        node.kill()
    sent, got = (raft.Checkpoint.FromString(body) for body in (more, body_of(oldest_checkpoint(late))))
    equal(sum(len(group.start_offsets) for group in got.groups), 200_000, "numbers in start offsets")
    for field, items in sent.ListFields():
        equal(len(getattr(got, field.name)), len(items), field.name)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--divisor", type=int, default=1)
    checks.give_up_after(1200)
    with servers.Workspace() as folder:
        sys.exit(check.run(folder, parser.parse_args().divisor))
