"""Look-ups by key in topics that grow, lose records, have open transactions, or are mostly idle.

    latest_in_topics.py [CHECK ...]
"""

import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import HANG, equal, within
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2 as pb
from harness.kafka import kafkas
from harness.kafka.rawkafka import Record
from harness.kafka.rawtransactions import Producer
from harness.workers.groupcalls import refused

check = checks.Checks()


def put(client, log, **values):
    """None deletes the key."""
    records = [pb.Record(key=key.encode(), value=value, has_null_value=value is None) for key, value in values.items()]
    client.log.Produce(pb.ProduceRequest(log=log, records=records), timeout=HANG)


def begin(client, log, key, **fields):
    return client.log.GetLatest.future(pb.GetLatestRequest(log=log, key=key.encode(), **fields), timeout=HANG)


def get(client, log, key):
    """Does not wait for a transaction."""
    return begin(client, log, key, wait_ms=1).result().record.value


@check
def a_value_does_not_return_when_retention_takes_its_successor(_, client):
    for topic, is_indexed in ("cold", False), ("warm", True):
        client.create(topic, partitions=2, retention_records=4)
        put(client, f"{topic}@0", deleted=b"old", changed=b"old", other=b"old")
        client.update(topic, partitions=3)
        put(client, f"{topic}@2", deleted=None, changed=b"new")
        if is_indexed:
            equal(get(client, topic, "changed"), b"new")
        put(client, f"{topic}@1", later=b"1")
        client.produce(f"{topic}@2", *[b"no key"] * 4)
        within(60, lambda topic=topic: client.offsets(f"{topic}@2")[0] == 2, "retention")
        for key in "deleted", "changed":
            info = expect(begin(client, topic, key).result, Code.FAILED_PRECONDITION).info
            equal((info.reason, info.metadata["partition"]), ("LATEST_UNKNOWN", f"{topic}@0"))
        equal((get(client, topic, "later"), get(client, f"{topic}@0", "changed")), (b"1", b"old"))


@check
def the_order_within_an_entry_decides_whether_a_truncation_hides_a_value(_, client):
    client.create("cut", partitions=3)
    client.produce_all(*(pb.ProduceRequest(log=f"cut@{n}", records=[pb.Record(key=key, value=b"%d" % n)])
                         for n, key in enumerate((b"a", b"a", b"b"))))
    client.truncate("cut@1", 1)
    refused(begin(client, "cut", "a").result, "LATEST_UNKNOWN", Code.FAILED_PRECONDITION)
    equal(get(client, "cut", "b"), b"2")


@check
def only_an_open_record_of_its_own_key_makes_a_look_up_wait(cluster, client):
    for log, partitions in ("plain", 0), ("topic", 2):
        client.create(log, partitions=partitions)
        older, own = (Producer(cluster.raw(), f"{log}-{name}", log) for name in ("older", "own"))
        put(client, f"{log}@0", before=b"1", behind=b"1", gone=b"1")
        older.write(Record(b"open", b"held"))
        put(client, f"{log}@0", behind=b"2", gone=None)
        equal([get(client, log, key) for key in ("before", "behind")], [b"1", b"2"])
        for key in "gone", "never":
            refused(begin(client, log, key, wait_ms=1).result, "KEY_NOT_FOUND", Code.NOT_FOUND)
        for end, value in (own.abort, b"2"), (own.commit, b"3"):
            own.write(Record(b"3", b"behind"))
            waiting = begin(client, log, "behind")
            info = expect(begin(client, log, "behind", wait_ms=1).result, Code.UNAVAILABLE).info
            equal((info.reason, info.metadata["transaction"], waiting.done()), ("TRANSACTION_OPEN", own.name, False))
            equal((end(), waiting.result().record.value), (None, value))
        equal(older.abort(), None)
        refused(begin(client, log, "held").result, "KEY_NOT_FOUND", Code.NOT_FOUND)


@check
def a_look_up_searches_up_to_a_thousand_partitions(_, client):
    for count in 1, 100, 1000:
        topic, last = f"idle-{count}", count - 1
        client.create(topic, partitions=count)
        client.produce_all(*(pb.ProduceRequest(log=f"{topic}@{n}", records=[pb.Record(key=b"k%d" % n, value=b"old")])
                             for n in range(0, count, 10)))
        equal(get(client, topic, "k0"), b"old")
        for value in b"1", b"2", b"3":
            put(client, f"{topic}@{last}", busy=value)
            equal(get(client, topic, "busy"), value)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        alone = kafkas.cluster(workspace, count=1)
        sys.exit(check.run(alone, Client(alone.leader()), only=sys.argv[1:]))
