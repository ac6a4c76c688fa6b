"""Fetch and ListOffsets of the Kafka port, on records that were written over gRPC.

    kafka_fetch.py [CHECK ...]
"""

import os
import select
import signal
import sys

from distlog import Record
from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.wholetopics import connect
from harness.kafka import kafkas
from harness.kafka.rawkafka import error, records

check = checks.Checks()
HOUR_MS = 3_600_000
RULE = "p, alice, revoked, consume"


def send(kafka, topic, offsets, each=1 << 20, **fields):
    kafka.send("Fetch", **{"max_wait_ms": HOUR_MS, "min_bytes": 1, **fields}, topics=[{"topic": topic, "partitions": [
        {"partition": number, "fetch_offset": offset, "partition_max_bytes": each} for number, offset in enumerate(offsets)]}])


def receive(kafka):
    """The error or else the values of each partition."""
    return [error(one) or [record.value for record in records(one)] for one in kafka.receive().responses[0].partitions]


@check
def each_version_returns_the_records(_, client, kafka):
    client.create_log("all", partitions=2)
    for log, topic, partition in ("all@1", "all", 1), ("default", "default", 0):
        client.produce(Record(b"a"), Record(b"", key=b"k", headers=[("h", b"1"), ("h", b"")], timestamp=7_000_001),
                       Record(b"c", timestamp=5_000_000), log=log)
        for version in range(4, 13):
            answer = kafka.fetch(topic, 1, partition, version)
            equal([(one.offset, one.key, one.value, one.headers, one.timestamp) for one in records(answer)],
                  [(1, b"k", b"", [("h", b"1"), ("h", b"")], 7), (2, None, b"c", [], 5)])
            equal((answer.high_watermark, answer.last_stable_offset), (3, 3))
    equal(error(kafka.fetch("all", version=3)), "UNSUPPORTED_VERSION")
    equal(error(kafka.ask("Fetch", session_id=5, session_epoch=1)), "FETCH_SESSION_ID_NOT_FOUND")


@check
def each_partition_has_its_own_error(cluster, client, kafka):
    client.create_log("bad", partitions=5)
    for log in "bad", "bad@1":
        client.produce("a", "b", log=log)
    client.truncate_log("bad@0", before=1)
    send(kafka, "bad", [0, 1, 1, -1, 0, 0], min_bytes=1000)
    out = "OFFSET_OUT_OF_RANGE"
    equal(receive(kafka), [out, [b"b"], out, out, [], "UNKNOWN_TOPIC_OR_PARTITION"])
    equal([error(kafka.fetch(topic, 0, number)) for topic, number in (("", 0), ("bad", -1))], ["UNKNOWN_TOPIC_OR_PARTITION"] * 2)
    with cluster.raw(next(node for node in cluster.nodes if node is not cluster.leader())) as follower:
        equal([error(follower.fetch("bad", 9)), error(follower.list_offset("bad"))], ["NOT_LEADER_OR_FOLLOWER"] * 2)


@check
def a_fetch_waits_for_enough_bytes_of_any_partitions(cluster, client, kafka):
    client.create_log("wait", partitions=50)
    send(kafka, "wait", [0] * 50, min_bytes=1000)
    client.produce(b"small", log="wait@49")
    client.produce(bytes(1000), log="wait@7")
    equal({number: values for number, values in enumerate(receive(kafka)) if values}, {7: [bytes(1000)], 49: [b"small"]})
    send(kafka, "wait", [0, 0], max_wait_ms=20)
    equal(receive(kafka), [[], []])
    send(kafka, "wait", [0, 0])
    client.delete_log("wait")
    equal(receive(kafka), ["UNKNOWN_TOPIC_OR_PARTITION"] * 2)


@check
def limits_hold_but_every_partition_makes_progress(_, client, kafka):
    client.create_log("size", partitions=3)
    for log in "size", "size@1":
        client.produce(*[bytes(100)] * 100, log=log)
    client.produce(bytes(20_000), log="size@2")
    send(kafka, "size", [0, 0], each=2000, max_bytes=3000)
    sizes = [len(one.records) for one in kafka.receive().responses[0].partitions]
    true(1500 < max(sizes) <= 2000 < sum(sizes) <= 3000, f"sizes {sizes}")
    served = set()
    for _ in range(200):
        send(kafka, "size", [0, 0, 0], each=0, max_bytes=0)
        served.add(tuple(map(len, receive(kafka))))
        if len(served) == 3:
            break
    equal(served, {(1, 0, 0), (0, 1, 0), (0, 0, 1)})


@check
def records_come_from_the_disk_without_a_gap(cluster, client, kafka):
    client.create_log("cold", partitions=2)
    values = [b"%d" % number * (number * 37 % 3000) for number in range(400)]
    for first in range(0, len(values), 40):
        for log in "cold", "cold@1":
            client.produce(*values[first:first + 40], log=log)
    for path in cluster.leader().data.rglob("*.store"):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    found = [[], []]
    while min(map(len, found)) < len(values):
        send(kafka, "cold", map(len, found), each=300_000, max_bytes=500_000, max_wait_ms=0)
        more = receive(kafka)
        true(any(more), "a response has no record")
        found = [old + new for old, new in zip(found, more, strict=True)]
    true(found == [values, values], "the records differ")


@check
def rights_are_checked_again_after_waiting(cluster, client, _):
    client.create_log("revoked")
    with cluster.raw(who="alice") as waiting, cluster.raw(who="alice") as other:
        send(waiting, "revoked", [0], min_bytes=1000)
        client.produce(b"early", log="revoked")
        equal(len(records(other.fetch("revoked"))), 1)
        cluster.policy.write_text(cluster.policy.read_text().replace(RULE, ""))
        cluster.leader().signal(signal.SIGHUP)
        within(15, lambda: error(other.fetch("revoked")), "the new rules apply")
        client.produce(bytes(1000), log="revoked")
        answer = waiting.receive().responses[0].partitions[0]
        equal((error(answer), records(answer), answer.high_watermark), ("TOPIC_AUTHORIZATION_FAILED", [], -1))


@check
def offsets_are_listed_by_end_and_by_time(_, client, kafka):
    client.create_log("time", partitions=2)
    client.produce(*[Record(b"", timestamp=time * 1_000_000) for time in (10, 20, 40, 30)], log="time@1")
    client.truncate_log("time@1", before=1)
    found = {time: kafka.list_offset("time", time, 1) for time in (-2, -1, 0, 20, 21, 41, 2**63 - 1)}
    equal({time: (one.offset, one.timestamp) for time, one in found.items() if not error(one)},
          {-2: (1, -1), -1: (4, -1), 0: (1, 20), 20: (1, 20), 21: (2, 40), 41: (-1, -1), 2**63 - 1: (-1, -1)})
    equal(error(kafka.list_offset("time", -1, 2)), "UNKNOWN_TOPIC_OR_PARTITION")


@check
def a_leader_without_a_majority_says_nothing_about_ends(cluster, client, kafka):
    client.create_log("alone")
    client.produce("a", log="alone")
    leader = cluster.leader()
    followers = [node for node in cluster.nodes if node is not leader]
    with cluster.raw() as fetching, cluster.raw() as listing:
        for connection in fetching, listing:
            connection.ask("ApiVersions", 0)
        try:
            for node in followers:
                node.freeze()
            send(fetching, "alone", [5], max_wait_ms=0)
            listing.send("ListOffsets", topics=[{"name": "alone", "partitions": [{"partition_index": 0, "timestamp": -1}]}])
            for _ in range(20):
                equal(len(records(kafka.fetch("alone"))), 1)
            early = select.select([fetching.socket, listing.socket], [], [], 0)[0]
        finally:
            for node in followers:
                node.signal(signal.SIGCONT)
        # The leader may have given up waiting for the others.
        for connection, found, confirmed in [(fetching, receive(fetching)[0], "OFFSET_OUT_OF_RANGE"),
                                             (listing, error(listing.receive().topics[0].partitions[0]), None)]:
            true(found == "NOT_LEADER_OR_FOLLOWER" or found == confirmed and connection.socket not in early, f"got {found}")


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, rules=RULE)
        with connect(cluster) as client, cluster.raw() as kafka:
            return check.run(cluster, client, kafka, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
