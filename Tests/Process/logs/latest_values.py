"""Settings of compaction, tombstones and look-ups by key: over gRPC and HTTP at a follower, from Python and the command line.

    latest_values.py [CHECK ...]
"""

# ci:

import json
import sys

import distlog
import grpc
from distlog import DistlogError, Record
from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients import streams
from harness.clients.httprecords import ask
from harness.clients.logclient import Client
from harness.clients.pythonlibrary import raises
from harness.clients.stubs import log_pb2 as pb

check = checks.Checks()
KEYS = 9000  # more than fit into the servers' limits.keyIndexBytes


def connect(node, who="root"):
    files = node.workspace.certificate(who)
    return distlog.Client(node.address, ca=files.ca, cert=files.certificate, key=files.key)


def keyed(count, value="v"):
    return [Record(f"{value}{n}", key=f"k{n}") for n in range(count)]


def printed(node, words, **options):
    return node.cluster.client(*words.split(), **options).decode()


@check
def a_follower_returns_the_last_acknowledged_value_in_any_log(node, client):
    follower = Client(node)
    client.create_log("plain")
    for log in "default", "plain":
        client.produce(*keyed(600), "no key", log=log)
        for value in b"1", b"2", b"":
            offset = client.produce(Record(value, key=b"\0\xff +", headers=[("h", b"1")]), log=log)
            request = pb.GetLatestRequest(log=log, key=b"\0\xff +")
            for call in [follower.log.GetLatest.future(request, timeout=checks.HANG) for _ in range(5)]:
                equal((call.result().log, call.result().record.offset, call.result().record.value), (log, offset, value))
        equal([ask(node, "GET", f"keys/{log}?key=%00%ff+%2B")], ask(node, "GET", f"stream/{log}?view=records&tail=1"))
        client.produce(Record.tombstone("k9"), log=log)
        equal(client.latest("k4", log=log).value, b"v4")
        client.truncate_log(log, before=5)
        equal([client.latest(key, log=log) is None for key in ("k4", "k5", "k9", "other")], [True, False, True, True])
    equal(printed(node, "get plain AP8gKw== --base64 --format %o:%h"), "603:h=1\n")
    client.delete_log("plain")
    equal(raises(DistlogError, lambda: client.latest("k5", log="plain")).reason, "LOG_NOT_FOUND")
    client.create_log("plain")
    equal(ask(node, "GET", "keys/plain?key=k5", status=404)["reason"], "KEY_NOT_FOUND")


@check
def a_topic_answers_from_whichever_partition_got_the_key_last(node, client):
    client.create_log("topic", partitions=3)
    for partition in 1, 2, 0, 39, 1:
        if partition == 39:
            client.update_log("topic", partitions=40)
        client.produce(Record(str(partition), key="k", timestamp=100 - partition), log=f"topic@{partition}")
        equal((client.latest("k", log="topic").partition, ask(node, "GET", "keys/topic?key=k")["partition"]), (partition,) * 2)
    client.produce_all(*(distlog.Append(f"topic@{n}", [Record(str(n), key="k")]) for n in (7, 9, 8)))
    equal(client.latest("k", log="topic").value, list(client.consume(log="topic", all_partitions=True, stop="end"))[-1].value)
    printed(node, "produce --log topic --key k --tombstone", code=12, says="partitioner")
    client.produce(Record.tombstone("k"), log="topic@2")
    equal((client.latest("k", log="topic"), client.latest("k", log="topic@0").value), (None, b"0"))


@check
def the_command_line_asks_before_it_compacts_and_counts_what_remains(node, client):
    client.create_log("prices", labels={"kafka.cleanup.policy": "compact"})
    true("off despite cleanup.policy=compact" in printed(node, "log show prices"), "the topic of version 1.1 is not pointed out")
    client.produce("no key", *keyed(3, "old"), *keyed(3), log="prices")
    equal(ask(node, "GET", "keys/prices?key=k1")["value"], "v1")
    printed(node, "produce --log prices --key k1 --tombstone")
    change = "log set prices --compact on --compact-after 0s"
    equal(json.loads(printed(node, f"{change} --dry-run -o json"))["removedRecords"], 4)
    printed(node, change, text=b"", code=64, says="permanently remove 4 records from")
    true(not client.describe_log("prices").compacts, "compaction is on without a confirmation")
    printed(node, f"{change} --yes")
    printed(node, change, text=b"")
    within(60, lambda: client.describe_log("prices").records == 4, "compaction")
    equal(printed(node, "cat prices --linearizable --format %o:%v:%N"), "0:no key:0\n4:v0:0\n6:v2:0\n7::1\n")
    equal([record.is_tombstone for record in client.consume(6, log="prices", stop=8)], [False, True])
    shown = json.loads(printed(node, "log list prices -o json"))["logs"][0]
    equal([shown[name] for name in ("records", "compact", "compactAfterMs", "tombstoneRetentionMs")], [4, True, 0, 86_400_000])
    for words, count in ("truncate prices --before 6", 2), ("set prices --retention-records 1", 3), ("delete prices", 4):
        equal(json.loads(printed(node, f"log {words} --dry-run -o json"))["removedRecords"], count, words)
    client.commit("c", 2, log="prices")
    true("skip 2 records" in printed(node, "cursor set c --log prices --to 7 --dry-run"), "gaps count as records")
    equal(printed(node, "get prices k2"), "v2\n")
    printed(node, "get prices k1", code=11, says="has no value")
    printed(node, "log set prices --tombstone-retention 0", text=b"", code=64, says="can miss deletions")
    client.update_log("prices", tombstone_retention_seconds=0)
    client.commit("c", 8, log="prices")
    client.produce("a log's last record stays", log="prices")
    within(60, lambda: client.describe_log("prices").records == 4, "the tombstone's removal")
    ask(node, "GET", "keys/prices?key=k1", status=404)


@check
def http_creates_a_compacted_log_and_writes_tombstones(node, client):
    headers = {"Distlog-Compact": "true", "Distlog-Compact-After": "1h", "Distlog-Tombstone-Retention": "0"}
    for status, other in (400, {"Distlog-Compact-After": "5"}), (201, {}), (200, {}), (409, {"Distlog-Compact-After": "2h"}):
        ask(node, "PUT", "stream/web", headers=headers | other, status=status)
    info = client.describe_log("web")
    equal((info.compacts, info.compact_after_seconds, info.tombstone_retention_seconds), (True, 3600, 0))
    for line, status in ({"value": "1"}, 200), ({"hasNullValue": True}, 404):
        ask(node, "POST", "records/web", {"key": "é", **line})
        ask(node, "GET", "keys/web?key=%C3%A9", status=status)


@check
def look_ups_need_no_memory_for_their_keys(node, client):
    client.create_log("big", partitions=2)
    for log in "big@0", "big@1":
        client.produce(*keyed(KEYS, log), log=log)
    equal([client.latest("k7", log=log).value for log in ("big@0", "big")], [b"big@07", b"big@17"])
    client.truncate_log("big@1", before=KEYS - 1)
    equal(raises(DistlogError, lambda: client.latest("k7", log="big")).reason, "LATEST_UNKNOWN")
    equal(client.latest(f"k{KEYS - 1}", log="big").value.decode(), f"big@1{KEYS - 1}")


@check
def a_filter_has_a_compacted_log_indexed_without_changing_its_settings(node, client):
    client.create_log("filtered", compact=True)
    for value in "abcdefgh":
        client.produce(*keyed(KEYS, value), log="filtered")
    before = set(node.data.glob("logs/*/*.terms"))
    request = pb.ConsumeRequest(log="filtered", keys=[b"k7"], max_records=99, stop=pb.STOP_END, consistency=1)
    found = [record.value for each in Client(node).log.ConsumeStream(request, timeout=checks.HANG) for record in each.records]
    equal(found, [f"{value}7".encode() for value in "abcdefgh"])
    within(checks.HANG, lambda: set(node.data.glob("logs/*/*.terms")) - before, "the index is saved")
    true(not client.describe_log("filtered").is_indexed, "the setting has changed")


@check
def create_is_enough_at_creation_and_a_look_up_needs_consume(node, client):
    with connect(node, "nobody") as guest:
        for log in "mine", "mine-secret":
            true(guest.create_log(log, compact=True).compacts, f"{log} is not compacted")
        equal(guest.latest("k", log="mine"), None)
        for call in lambda: guest.latest("k", log="mine-secret"), lambda: guest.update_log("mine", compact_after_seconds=0):
            equal(raises(DistlogError, call).code, grpc.StatusCode.PERMISSION_DENIED)
    ask(node, "GET", "keys/mine?key=k", who="nobody", status=404)
    ask(node, "GET", "keys/mine-secret?key=k", who="nobody", status=403)


@check
def bad_input_is_refused_with_its_cause(node, client):
    raises(DistlogError, lambda: client.update_log("default", compact=True), "cannot be compacted")
    raises(DistlogError, lambda: client.latest(""), "must not be empty")
    raises(ValueError, lambda: client.create_log("bad", compact_after_seconds=-1), "0 or more")
    raises(TypeError, lambda: client.create_log("bad", compact="off"), "True or False")
    raises(grpc.RpcError, lambda: Client(node).create("bad", tombstone_retention_ms=-2), "tombstone_retention_ms")
    for query in "", "key=", "key=a&key=b", "key=a&offset=1":
        ask(node, "GET", f"keys/default?{query}", status=400)
    printed(node, "log set default --compact on --dry-run", code=1, says="cannot be compacted")
    printed(node, "produce --tombstone", code=64, says="needs a --key")
    printed(node, "produce --key k --tombstone v", code=64, says="has no value")
    printed(node, "get default ? --base64", code=64, says="not valid base64")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        rules = workspace.path / "rules.csv"
        rules.write_text((servers.REPOSITORY / "certs" / "policy.csv").read_text()
                         + "p, nobody, mine*, create\np, nobody, mine, consume\n")
        cluster = streams.cluster(workspace, "--acl-policy", str(rules), "--limits-key-index-bytes", "128KiB", elections=False)
        leader = cluster.leader()
        with connect(leader) as root:
            sys.exit(check.run(next(node for node in cluster.nodes if node is not leader), root, only=sys.argv[1:]))
