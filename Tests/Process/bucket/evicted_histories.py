"""Histories, guards and ids of records that are only in the bucket.

evicted_histories.py [CHECK ...]
"""
# ci:

import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.bucket import buckets
from harness.bucket.evictedclusters import running
from harness.bucket.uploading import await_state, status
from harness.checks import equal, true, within
from harness.clients.eventmodel import compare, fill, history, write
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2 as pb
from harness.storage.packfiles import files

check = checks.Checks()
COUNT = 2000


def evicted(cluster, log, **config):
    """Fills a new log, and waits until no server has its first 200 records."""
    leader = cluster.leader()
    Client(leader).create(log, **config)
    fill(leader, log, range(200))
    last = status(leader).commit_index
    fill(leader, log, range(200, COUNT))
    within(
        60,
        lambda: sum(each.evicted_index >= last for each in status(leader).servers) == len(cluster.nodes),
        "records are evicted",
    )
    await_state(leader)


def of_packs(request):
    return request.method == "GET" and request.name.startswith("packs/")


@check
def each_server_finds_evicted_records_also_with_a_late_index(store):
    with running(store.bucket(), count=3, local_bytes="0") as cluster:
        client, plain = Client(cluster.leader()), pb.Record(value=b"v")
        client.create("named", index=pb.TOGGLE_ON)
        client.create("beside")
        named = pb.Record(headers=[pb.Header(name="distlog-id", value=b"x")])
        whole = [pb.ProduceRequest(log=log, records=[plain, named]) for log in ("named", "beside", "")]
        client.produce_all(*whole[1:])
        client.produce_all(*whole)
        evicted(cluster, "early", index=pb.TOGGLE_ON)
        evicted(cluster, "late")
        Client(cluster.leader()).update("late", index=pb.TOGGLE_ON)
        for node in cluster.nodes:
            compare(node, "late", COUNT)
            compare(node, "early", COUNT)
            equal([list(answer.record_offsets) for answer in Client(node).produce_all(*whole)], [[0, 1], [2, 3], [2, 3]])


@check
def after_a_restore_nothing_is_taken_for_absent_while_the_bucket_fails(store):
    bucket = store.bucket()
    with running(bucket, local_bytes="0") as cluster:
        evicted(cluster, "events", index=pb.TOGGLE_ON)
        seen = history(cluster.leader(), "events", keys=[b"k7"])[1]
    with running(bucket, restores=[], local_bytes="0") as cluster:
        node = cluster.leader()
        node.terminate()
        for path in files(node, "*.terms"):
            path.unlink()
        with bucket.proxy.down(only=of_packs):
            cluster.start().leader()
            expect(lambda: write(node, "events", pb.Record(key=b"k7"), guard=pb.Guard(offset=0)), Code.UNAVAILABLE)
            expect(lambda: history(node, "events", keys=[b"k7"]), Code.UNAVAILABLE)
        compare(node, "events", COUNT)
        expect(lambda: write(node, "events", pb.Record(key=b"k7"), guard=seen), Code.FAILED_PRECONDITION, "GUARD_STALE")
        equal(write(node, "events", pb.Record(key=b"k7"), guard=history(node, "events", keys=[b"k7"])[1]).offset, COUNT)


@check
def a_tail_has_empty_heartbeats_until_its_start_is_found(store):
    bucket = store.bucket()
    with running(bucket, local_bytes="0") as cluster:
        evicted(cluster, "scanned")
        node = cluster.leader()
        node.terminate()
        client = Client(cluster.start().leader())
        tail = {
            "log": "scanned",
            "start": pb.START_TAIL,
            "offset": 40,
            "stop": pb.STOP_END,
            "heartbeat_ms": 250,
            "max_records": 100,
        }
        with bucket.proxy.hang(only=of_packs):
            old = client.stream(**tail, key_filter=b"k7")
            streams = [client.stream(**tail, keys=[b"k7"], whole_topic=whole) for whole in (False, True)]
            equal([next(stream).ByteSize() for stream in streams * 2], [0] * 4, "the sizes of the first messages")
        first = next(old)
        true(first.log_id, "a client that knows only key_filter gets no empty message")
        for answers in *streams, [first, *old]:
            equal([record.offset for answer in answers for record in answer.records], list(range(7, COUNT, 50)))


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace, buckets.Store(workspace) as minio:
        sys.exit(check.run(minio, only=sys.argv[1:]))
