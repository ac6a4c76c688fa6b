"""Named logs on real servers, through stock grpcio and the programs.

    named_logs.py [--kills N] [CHECK ...]
"""

# ci: --kills 2

import argparse
import base64
import collections
import json
import os
import queue
import signal
import subprocess
import sys
import threading
import time
import unittest.mock

import grpc
from grpc import StatusCode as Code

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients import logclient, rawgrpc
from harness.clients.logclient import Client, request
from harness.clients.namedlogs import MIB, SMALL_SEGMENTS, distlogd, follower_of, single
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.maintenance import await_idle

check = checks.Checks()


@check
def logs_are_created_changed_closed_and_deleted(workspace, _):
    cluster = clusters.Cluster(workspace).start_without_timeouts()
    client = Client(follower_of(cluster))
    expect(lambda: client.produce("orders", b"a"), Code.NOT_FOUND, "LOG_NOT_FOUND", {"log": "orders"})
    first = client.create("orders", content_type="text/plain", labels={"team": "shop"})
    for name in "orders", "default":
        expect(lambda: client.create(name), Code.ALREADY_EXISTS, "LOG_EXISTS")
    for name in "", "..", "a/b", "__distlog-own", "x" * 250, "a*":
        expect(lambda: client.create(name), Code.INVALID_ARGUMENT)
    for config in ({"retention_records": -2}, {"expires_unix_nano": int(time.time())}, {"content_type": "a/b"},
                   {"labels": {f"l{number}": "v" for number in range(16)}}, {"labels": {"l": "v" * 1024}},
                   {"labels": {f"l{number}": "" for number in range(5000)}}):
        expect(lambda: client.update("orders", **config), Code.INVALID_ARGUMENT)
    for number in range(50):
        equal(client.produce("orders", b"%d" % number).offset, number)
        equal(client.log.Consume(pb.ConsumeRequest(log="orders", offset=number), timeout=30).record.value, b"%d" % number, "what was just written")
    equal(client.produce("", b"plain").offset, 0, "the default log has offsets of its own")
    expect(lambda: client.produce("orders", b"a", expected_offset=1), Code.FAILED_PRECONDITION, "OFFSET_MISMATCH", {"next": 50})
    config = client.update("orders", read_only=pb.TOGGLE_ON, labels={"team": "", "tier": "1"}).config
    equal((config.content_type, dict(config.labels)), ("text/plain", {"tier": "1"}))
    expect(lambda: client.produce("orders", b"a"), Code.FAILED_PRECONDITION, "LOG_READ_ONLY")
    client.update("orders", read_only=pb.TOGGLE_OFF)
    client.cursors.CommitCursor(pb.CommitCursorRequest(log="orders", name="c", next_offset=48), timeout=30)
    equal(client.read("orders", start=pb.START_CURSOR, cursor="c"), [b"48", b"49"])
    expect(lambda: client.cursors.GetCursor(pb.GetCursorRequest(name="c"), timeout=30), Code.NOT_FOUND, "CURSOR_NOT_FOUND")
    following = client.stream(log="orders", offset=50)
    client.produce("orders", b"last")
    true(client.logs.CloseLog(pb.CloseLogRequest(name="orders"), timeout=30).closed, "the log is closed")
    equal([record.value for answer in following for record in answer.records], [b"last"], "a stream ends with the log")
    expect(lambda: client.produce("orders", b"a"), Code.FAILED_PRECONDITION, "LOG_CLOSED")
    client.delete("orders")
    again = client.create("orders")
    true(again.instance_id != first.instance_id and again.end_offset == 0, "a name that is used again is a new log")
    expect(lambda: client.cursors.GetCursor(pb.GetCursorRequest(log="orders", name="c"), timeout=30), Code.NOT_FOUND, "CURSOR_NOT_FOUND")
    streams = [client.stream(**which, heartbeat_ms=250, consistency=pb.READ_LINEARIZABLE) for which in ({"log": "orders"}, {"logs": ["orders"]})]
    log_id, position = next(streams[0]).log_id, next(streams[1]).position
    equal(client.read("orders", log_id=log_id), [])
    client.delete("orders")
    for stream in *streams, client.stream(logs=["orders"], position=position):
        expect(lambda: list(stream), Code.NOT_FOUND, "LOG_NOT_FOUND")
    client.create("orders")
    expect(lambda: client.read("orders", log_id=log_id), Code.NOT_FOUND, "LOG_NOT_FOUND")
    for each in pb.ReadConsistency.values():  # with an id of another cluster
        expect(lambda each=each: client.read("orders", log_id=1 << 40, consistency=each), Code.NOT_FOUND, "LOG_NOT_FOUND")
    client.logs.CloseLog(pb.CloseLogRequest(name="orders"), timeout=30)
    equal(list(client.stream(logs=["orders"])), [], "a read of closed logs ends")
    client.delete("orders")
    expect(lambda: client.delete("default"), Code.INVALID_ARGUMENT)
    logclient.expiring(client.create, "brief", 3)
    for name in "z", "b-2", "b-1", "e":
        client.create(name)
    within(20, lambda: client.names() == (["b-1", "b-2", "default", "e", "z"], False), "the log has expired")
    within(10, lambda: all(text in cluster.leader().log() for text in ("a log has expired", "a log was deleted")), "the servers log it")
    equal([client.names(limit=3), client.names(after="default"), client.names(prefix="b-", after="b-1")],
          [(["b-1", "b-2", "default"], True), (["e", "z"], False), (["b-2"], False)], "pages")


@check
def atomic_appends_are_written_whole_and_once(workspace, _):
    cluster = clusters.Cluster(workspace).start_without_timeouts()
    client = Client(follower_of(cluster))
    for name in "ab":
        client.create(name)
    client.produce("b", b"b0")
    for requests, code, reason, metadata in (
        ([request("a", b"x"), request("b", b"x", expected_offset=0)], Code.FAILED_PRECONDITION, "OFFSET_MISMATCH", {"log": "b", "next": 1}),
        ([request("", b"x"), request("c", b"x")], Code.NOT_FOUND, "LOG_NOT_FOUND", {"log": "c"}),
        ([request("a", b"x"), request("b")], Code.INVALID_ARGUMENT, None, None),
        ([request("", b"x"), request("default", b"x")], Code.INVALID_ARGUMENT, None, None),
        ([], Code.INVALID_ARGUMENT, None, None),
    ):
        expect(lambda: client.produce_all(*requests), code, reason, metadata)
    producer = rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest(), timeout=30).producer_id
    requests = [request("a", b"a0", b"a1", producer_id=producer, expected_offset=0), request("", b"d0"), request("b", b"b1")]
    for duplicate in False, True:
        equal([(each.offset, each.last_offset, each.duplicate) for each in client.produce_all(*requests)],
              [(0, 1, duplicate), (0, 0, duplicate), (1, 1, duplicate)])
    equal(client.produce("a", b"a2", producer_id=producer, sequence=4).offset, 2)
    # A client that counts for each log by itself must not be told that its record is a duplicate.
    for sequence in 0, 4:
        expect(lambda: client.produce("b", b"x", producer_id=producer, sequence=sequence), Code.FAILED_PRECONDITION, "SEQUENCE_TOO_OLD")
    equal([client.read(name) for name in ("a", "b", "")], [[b"a0", b"a1", b"a2"], [b"b0", b"b1"], [b"d0"]])


@check
def several_logs_are_read_in_one_order_from_any_position(workspace, _):
    _, client = single(workspace)
    for name in "o-1", "o-2", "other":
        client.create(name)
    written = []
    for number in range(30):
        name = ["o-1", "default", "o-2", "other", "o-1"][number % 5]
        values = [b"%d-%d" % (number, place) for place in range(1 + number % 3)]
        offset = client.produce(name, *values).offset
        written += [(name, offset + place, value) for place, value in enumerate(values)]
    equal(client.in_order("*")[0], written)
    chosen = [each for each in written if each[0] != "other"]
    found, answers = client.in_order("o-*", "default", max_records=1)
    equal(found, chosen)
    for count, answer in enumerate(answers, 1):
        equal(client.in_order("o-*", "default", position=answer.position)[0], chosen[count:], f"after {count} records")
    expect(lambda: client.in_order("o-1", "none"), Code.NOT_FOUND, "LOG_NOT_FOUND")
    for fields in {"position": answers[0].position[:-1]}, {"offset": 1}, {"start": pb.START_TAIL}, {"key_filter": b"k"}:
        expect(lambda: client.in_order("*", **fields), Code.INVALID_ARGUMENT)
    client.truncate("o-2", 3)
    kept = [each for each in chosen if each[0] != "o-2" or each[1] >= 3]
    equal(client.in_order("o-*", "default")[0], kept, "a new consumer misses nothing")
    expect(lambda: client.in_order("o-*", position=answers[0].position), Code.OUT_OF_RANGE, "OFFSET_TRUNCATED", {"log": "o-2", "start": 3})
    found, rest = client.in_order("o-*", "default", position=answers[0].position, on_truncated=pb.ON_TRUNCATED_EARLIEST)
    equal((found, sum(answer.lost_records for answer in rest)), (kept[1:], 3))
    # The start of o-2 at the beginning of this read is no excuse for records that o-1 loses later.
    client.truncate("o-2", client.offsets("o-2")[1] - 1)
    position = client.in_order("o-*", max_records=1)[1][0].position
    client.truncate("o-1", 2)
    expect(lambda: client.in_order("o-*", position=position), Code.OUT_OF_RANGE, "OFFSET_TRUNCATED", {"log": "o-1"})
    following = client.stream(logs=["o-*"], start=pb.START_NEXT, heartbeat_ms=10_000)
    true(next(following).position, "the first message has the position")
    client.create("o-3")
    client.produce("other", b"not this")
    client.produce("o-3", b"new")
    answer = next(following)
    equal((answer.log, answer.records[0].value), ("o-3", b"new"), "a log that was created later")


@check
def rules_apply_to_each_log(workspace, _):
    policy = workspace.path / "policy.csv"
    everything = (servers.REPOSITORY / "certs" / "policy.csv").read_text()
    rules = "".join(f"p, nobody, mine-*, {action}\n" for action in "produce consume describe create configure truncate delete cursor".split())
    policy.write_text(everything + rules + "p, nobody, mine-secret, consume, deny\np, nobody, mine-secret, delete, deny\np, nobody, default, backup\n")
    cluster = clusters.Cluster(workspace, flags=["--acl-policy", str(policy), "--logs-auto-create", "on"]).start_without_timeouts()
    node = follower_of(cluster)
    root, guest = Client(node), Client(node, "nobody")
    for name in "theirs", "mine-secret":
        root.produce(name, b"secret")
    root.produce("", b"secret")
    equal(guest.produce("mine-1", b"a").offset, 0, "the first record creates the log")
    expect(lambda: root.produce("__distlog-own", b"a"), Code.NOT_FOUND)
    backup = rpc.ClusterStub(guest.channel).Backup
    for name in "theirs", "", "missing":
        for call in (
            lambda: guest.produce(name, b"x"), lambda: guest.produce_all(request("mine-1", b"x"), request(name, b"x")),
            lambda: list(guest.log.ProduceStream(iter([request("mine-2", b"x"), request(name, b"x")]), timeout=30)),
            lambda: guest.read(name), lambda: guest.log.Consume(pb.ConsumeRequest(log=name), timeout=30),
            lambda: guest.in_order("mine-1", name or "default"), lambda: guest.describe(name), lambda: guest.create(name),
            lambda: guest.update(name), lambda: guest.truncate(name, 1), lambda: guest.delete(name),
            lambda: guest.logs.CloseLog(pb.CloseLogRequest(name=name), timeout=30),
            lambda: guest.logs.FindOffset(pb.FindOffsetRequest(log=name), timeout=30),
            lambda: rpc.ClusterStub(guest.channel).Checksum(pb.ChecksumRequest(log=name), timeout=30),
            lambda: guest.cursors.CommitCursor(pb.CommitCursorRequest(log=name, name="c"), timeout=30),
            lambda: guest.cursors.GetCursor(pb.GetCursorRequest(log=name, name="c"), timeout=30),
            lambda: guest.cursors.ListCursors(pb.ListCursorsRequest(log=name), timeout=30),
            lambda: guest.cursors.DeleteCursor(pb.DeleteCursorRequest(log=name, name="c"), timeout=30),
        ):
            expect(call, Code.PERMISSION_DENIED, "ACL_DENIED", {"object": name or "default"})
    expect(lambda: list(backup(pb.BackupRequest(), timeout=30)), Code.PERMISSION_DENIED, "ACL_DENIED", {"object": "*"})
    equal({each[0] for each in guest.in_order("*")[0]}, {"mine-1", "mine-2"}, "the logs that * means")
    equal(guest.names(), (["mine-1", "mine-2", "mine-secret"], False))
    expect(lambda: guest.update("mine-secret", expires_unix_nano=time.time_ns() + 3600 * 10**9), Code.PERMISSION_DENIED, "ACL_DENIED", {"action": "delete"})
    one, all_of_them = guest.stream(log="mine-1"), guest.stream(logs=["*"], start=pb.START_NEXT, heartbeat_ms=250)
    next(one), next(all_of_them)
    new = workspace.path / "policy.new"
    new.write_text(everything + rules + "p, nobody, mine-1, consume, deny\np, root, theirs, describe, deny\n")
    with rawgrpc.Connection(node.address, cluster.root, timeout=30) as connection:
        held = connection.open("/log.v1.Logs/ListLogs")
        connection.settle()
        new.rename(policy)
        expect(lambda: list(one), Code.PERMISSION_DENIED, "ACL_DENIED", {"object": "mine-1"})
        connection.data(held, rawgrpc.message(b""), end=True)
        listed = connection.reply(held).messages[0]
        true(b"mine-1" in listed and b"theirs" not in listed, "a call that began before follows the new rules")
    root.produce_all(request("mine-1", b"secret"), request("mine-2", b"open"))
    equal(next(answer for answer in all_of_them if answer.records).log, "mine-2", "an open stream follows the new rules")


@check
def each_log_has_its_own_retention(workspace, _):
    server, client = single(workspace, *SMALL_SEGMENTS)
    client.update("", retention_bytes=MIB)
    client.produce("", b"small")
    client.create("quiet")
    client.produce("quiet", b"only")
    position = client.in_order("*")[1][-1].position
    client.truncate("quiet", 1)
    client.create("count", retention_records=5)
    client.create("size", retention_bytes=300_000)
    client.create("age", retention_ms=500)
    client.create("held", retention_records=1, retain_for_cursors=pb.TOGGLE_ON)
    client.cursors.CommitCursor(pb.CommitCursorRequest(log="held", name="slow", next_offset=0), timeout=30)
    for number in range(40):
        client.produce_all(*(request(name, b"%d" % number + bytes(100_000)) for name in ("count", "size", "age")), request("held", b"h"))
    within(20, lambda: [client.offsets(name) for name in ("count", "size", "age")] == [(35, 40), (37, 40), (40, 40)], "retention has run")
    expect(lambda: client.read("count", start=pb.START_OFFSET, offset=34), Code.OUT_OF_RANGE, "OFFSET_TRUNCATED", {"start": 35})
    equal((client.offsets(""), client.offsets("held")), ((0, 1), (0, 40)), "the records of other logs do not count")
    client.truncate("", 1)
    equal(client.read("held"), [b"h"] * 40, "truncating the default log has removed nothing else")
    client.cursors.CommitCursor(pb.CommitCursorRequest(log="held", name="slow", next_offset=38), timeout=30)
    within(20, lambda: server.stored_bytes() < 4 * MIB, "dead segments are removed")
    answers = client.in_order("age", position=position, on_truncated=pb.ON_TRUNCATED_EARLIEST)[1]
    true(answers[0].lost_records and not answers[0].log, "a consumer is told of records in removed segments")
    equal(client.in_order("quiet", position=position)[0], [], "a consumer that had read all has lost nothing")
    client.update("", retention_records=2)
    client.produce("", b"1", b"2", b"3")
    within(20, lambda: client.offsets("") == (2, 4), "the default log keeps two records")
    server.kill()
    server.start()
    client = Client(server)
    equal([[value[:2] for value in client.read(name)] for name in ("count", "held")], [[b"35", b"36", b"37", b"38", b"39"], [b"h", b"h"]])


@check
def records_expire_although_the_server_keeps_restarting(workspace, _):
    server, client = single(workspace)
    client.create("short", retention_ms=3000)
    client.produce("short", b"a")

    def is_gone_after_a_restart():
        server.terminate()
        server.start()
        client = Client(server)
        client.produce("", b"x")  # once this is committed, the server leads
        await_idle([server])
        return client.offsets("short") == (1, 1)
    within(20, is_gone_after_a_restart, "the record expires")


@check
def records_are_found_by_time(workspace, _):
    _, client = single(workspace)
    client.create("a")
    for number in range(1, 41):
        client.log.Produce(pb.ProduceRequest(log="a", records=[pb.Record(timestamp_unix_nano=20 * number + place) for place in (0, 10)]), timeout=30)
    client.truncate("a", 11)
    for time_ in range(15, 830, 5):
        answer = client.logs.FindOffset(pb.FindOffsetRequest(log="a", timestamp_unix_nano=time_), timeout=30)
        equal((answer.offset, answer.at_end), (min(80, max(11, (time_ + 9) // 10 - 2)), time_ > 810), f"at {time_}")


@check
def a_backup_has_all_logs_and_the_tools_know_them(workspace, _):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1, flags=SMALL_SEGMENTS).start()
    server = cluster.nodes[0]
    for name in "gone", "early", "late":
        cluster.client("log", "create", name, "--label", "team=x", "--retention-records", "1000")
    client = Client(server)
    for name, count in ("gone", 30), ("early", 15), ("", 15):
        for number in range(count):
            client.produce(name, b"%02d" % number + bytes(100_000))
    cluster.client("produce", "--log", "late", "one", "two")
    cluster.client("cursor", "set", "c", "--to", "1", "--log", "late", "--yes")
    cluster.client("log", "delete", "gone", "--yes")
    cluster.client("log", "close", "late", "--yes")
    client.truncate("early", 2)
    client.truncate("", 14)
    within(20, lambda: server.stored_bytes() < 5 * MIB, "the segments with the creation of the logs are removed")
    equal(cluster.client("consume", "--log", "late", "--follow"), b"one\ntwo\n")
    equal(cluster.client("consume", "--log", "la*"), b"late\tone\nlate\ttwo\n")
    equal(json.loads(cluster.client("-o", "json", "cluster", "verify"))["otherLogs"], 2)
    before, answers = client.in_order("*")
    cluster.client("backup", str(workspace.path / "backup"))
    true(b"records in named logs" in cluster.client("backup", "inspect", str(workspace.path / "backup")), "the backup counts them")
    equal([log["name"] for log in json.loads(cluster.client("-o", "json", "log", "list", "la*"))["logs"]], ["late"])
    cluster.client("tail", "-n", "1", "la*", code=64)
    with unittest.mock.patch.dict(os.environ, DISTLOG_LOG="early"):
        true(b'log "early"' in cluster.client("log", "truncate", "--before", "2", "--yes"), "DISTLOG_LOG names the log")
    equal(server.terminate(), 0)
    dumped = [json.loads(line) for line in distlogd("dump", server.data, "--log", "early").splitlines()]
    equal([(each["offset"], base64.b64decode(each["value"])) for each in dumped], [each[1:] for each in before if each[0] == "early"])
    distlogd("dump", server.data, "--log", "gone", code=64)
    true("records in named logs" in distlogd("verify", server.data), "verify counts them")
    distlogd("restore", workspace.path / "backup", "--data-dir", workspace.path / "copy")
    copy = workspace.server(*SMALL_SEGMENTS, data="copy")
    for _ in range(2):
        copy.start()
        client = Client(copy)
        equal(client.in_order("*")[0], before, "the restored records")
        true(client.describe("late").closed and client.describe("early").config.labels["team"] == "x", "the restored settings")
        equal(client.read("late", start=pb.START_CURSOR, cursor="c"), [b"two"])
        expect(lambda: client.in_order("*", position=answers[0].position), Code.FAILED_PRECONDITION, "POSITION_MISMATCH")
        copy.kill()


@check
def damaged_records_are_repaired_and_a_new_server_gets_all_logs(workspace, _):
    cluster = clusters.Cluster(workspace, flags=SMALL_SEGMENTS + clusters.CALM).start()
    node = follower_of(cluster)
    client = Client(cluster.leader())
    for name in "gone", "kept":
        client.create(name)
    values = [b"value-%04d" % number + bytes(50_000) for number in range(50)]
    for name in "gone", "kept":
        for value in values:
            client.produce(name, value)
    client.delete("gone")
    within(20, lambda: Client(node).names()[0] == ["default", "kept"] and Client(node).offsets("kept") == (0, 50), "the follower has all")
    within(20, lambda: all(each.stored_bytes() < 5 * MIB for each in cluster.nodes), "dead segments are removed")
    for path in sorted(node.data.rglob("*.store"))[::-1]:
        place = path.read_bytes().find(b"value-0020")
        if place >= 0:
            with open(path, "r+b") as file:
                file.seek(place)
                file.write(b"X")
            break
    expect(lambda: Client(node).read("kept"), Code.DATA_LOSS, "RECORD_CORRUPT")
    new = cluster.another()
    cluster.start([new])

    def has_all(server):
        try:
            return Client(server).read("kept") == values
        except grpc.RpcError:
            return False
    within(30, lambda: has_all(node) and has_all(new), "both servers have all records")


@check
def consumers_do_not_go_on_in_a_new_log_of_the_same_name(workspace, _):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
    server, root = cluster.nodes[0], cluster.root
    Client(server).create("a")
    Client(server).produce("a", b"old")
    settings = {"DISTLOG_SERVERS": server.address, "DISTLOG_CA": root.ca, "DISTLOG_CERT": root.certificate, "DISTLOG_KEY": root.key,
                "DISTLOG_TIMEOUT": "60s", "PYTHONPATH": servers.REPOSITORY / "Sources" / "Client" / "Python"}
    python = "import distlog\nfor record in distlog.Client(log='a', timeout=60).consume(): print(record.value.decode(), flush=True)"
    consumers = [subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], env={**os.environ, **settings}, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
                 for command in ([servers.program("distlog-client"), "consume", "--log", "a", "--follow"], [sys.executable, "-c", python])]
    for consumer in consumers:
        equal(consumer.stdout.readline(), b"old\n")
        consumer.send_signal(signal.SIGSTOP)
    server.kill()
    server.start()
    client = Client(cluster.leader(60))
    client.delete("a")
    client.create("a")
    client.produce("a", b"0", b"1")
    client.logs.CloseLog(pb.CloseLogRequest(name="a"), timeout=30)
    for consumer in consumers:
        consumer.send_signal(signal.SIGCONT)
        output, errors = consumer.communicate(timeout=60)
        true(output == b"" and b"was deleted" in errors, f"{output} {errors}")


@check
def a_burst_for_many_logs_is_written_in_short_turns(workspace, _):
    """A server cannot send heartbeats while it builds a write. Each write has an append time of its own."""
    server, client = single(workspace)
    for name in "ab":
        client.create(name)
    messages = [rawgrpc.message(request("ab"[number % 2], b"").SerializeToString()) for number in range(3000)]
    connections = [rawgrpc.Connection(server.address, workspace.certificate("root"), timeout=60) for _ in range(8)]
    streams = [connection.open("/log.v1.Log/ProduceStream") for connection in connections]
    for connection in connections:
        connection.settle()
    server.process.send_signal(signal.SIGSTOP)
    for connection, stream in zip(connections, streams):
        connection.data(stream, b"".join(messages), end=True)
    server.process.send_signal(signal.SIGCONT)
    writes = collections.Counter()
    for connection, stream in zip(connections, streams):
        answers = [pb.ProduceResponse.FromString(message) for message in connection.reply(stream).messages]
        offsets = [answer.offset for answer in answers[::2]]
        true(len(answers) == 3000 and offsets == sorted(offsets), "all are appended in their order")
        writes.update(answer.timestamp_unix_nano for answer in answers)
    true(max(writes.values()) <= 5120, f"requests in each write: {list(writes.values())}")


@check
def nothing_is_seen_twice_or_by_half_while_leaders_are_killed(workspace, options):
    cluster = clusters.Cluster(workspace, flags=SMALL_SEGMENTS).start()
    client = Client(cluster.leader(60))
    names = [f"t-{number}" for number in range(3)]
    for name in names:
        client.create(name)
    producer = rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest(), timeout=30).producer_id
    root = cluster.root
    tail = subprocess.Popen(
        ["setpriv", "--pdeathsig", "KILL", servers.program("distlog-client"), "--servers", cluster.addresses(), "--ca", root.ca, "--cert",
         root.certificate, "--key", root.key, "--timeout", "60s", "tail", "t-*", "--from", "earliest", "--format", "%l %o %v"],
        stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    lines, over, written = queue.Queue(), threading.Event(), []
    threading.Thread(target=lambda: [lines.put(line.rstrip("\n")) for line in tail.stdout], daemon=True).start()

    def write():
        writer, attempts = client, 0
        while not over.is_set() or attempts:
            number = len(written)
            requests = [request(name, b"%d" % number) for name in names]
            requests[0].producer_id, requests[0].sequence = producer, len(names) * number
            try:
                written.append([answer.offset for answer in writer.produce_all(*requests, timeout=5)])
                attempts = 0
                over.wait(0.005)
            except grpc.RpcError:
                attempts += 1
                writer = Client(cluster.nodes[attempts % 3])
    thread = threading.Thread(target=write, daemon=True)
    thread.start()
    for _ in range(options.kills):
        leader = cluster.leader(60)
        for step in leader.kill, leader.start:
            goal = len(written) + 20
            within(60, lambda: len(written) >= goal, "appends are acknowledged")
            step()
    over.set()
    thread.join(60)
    equal(written, [[number] * len(names) for number in range(len(written))], "offsets")
    expected = [f"{name} {number} {number}" for number in range(len(written)) for name in names]
    equal([lines.get(timeout=60) for _ in expected], expected, "what tail has printed")
    tail.kill()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--kills", type=int, default=3)
    parser.add_argument("only", nargs="*")
    options = parser.parse_args()
    checks.give_up_after(400 + 20 * options.kills)
    codes = []
    for function in list(check._functions):
        if options.only and function.__name__ not in options.only:
            continue
        one = checks.Checks()
        one(function)
        with servers.Workspace() as workspace:
            codes.append(one.run(workspace, options))
    return max(codes)


if __name__ == "__main__":
    sys.exit(main())
