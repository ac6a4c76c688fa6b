"""No reader skips records or mixes logs without being told.

    reader_gaps.py [CHECK ...]
"""

import random
import signal
import sys

import grpc
from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients import streams
from harness.clients.logclient import Client, request
from harness.clients.namedlogs import MIB, SMALL_SEGMENTS, distlogd, single
from harness.clients.readerprograms import after, alone, events, running
from harness.clients.stubs import log_pb2 as pb
from harness.links.isolation import cut_off

check = checks.Checks()


def end_of(client, *logs):
    return client.in_order(*logs, heartbeat_ms=60_000)[1][-1].position


@check
def a_reader_of_an_empty_log_gets_its_start_at_once(workspace):
    _, client = single(workspace)
    client.produce("", b"0", b"1")
    client.truncate("", 2)
    first = next(client.stream(start=pb.START_EARLIEST, heartbeat_ms=3_600_000))
    equal((first.heartbeat, first.next_offset), (True, 2))


@check
def a_follower_that_is_cut_off_does_not_serve_a_deleted_log(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start().await_followers()
    leader = cluster.leader(60)
    node, client = next(node for node in cluster.nodes if node is not leader), Client(leader)
    client.create("jobs")
    client.produce("jobs", b"old")
    equal(Client(node).read("jobs"), [b"old"])
    cut_off(node)
    client.delete("jobs")
    client.create("jobs")
    client.produce("jobs", b"new")
    for logs in "jobs", "jobs,default", "job*":
        words = "consume", "--log", logs, "--follow", "-n", "1", "--format", "%v"
        equal(cluster.read_past_faults(*words, servers_at=node.address), b"new\n", logs)
    for other in cluster.nodes:
        if other is not node:
            other.kill()
    words = "consume", "--log", "jobs", "--follow", "-n", "1"
    equal(cluster.read_past_faults(*words, servers_at=node.address), b"old\n", "a local read needs no leader")


@check
def a_right_that_is_gone_for_a_moment_is_reported(workspace):
    policy = workspace.path / "policy.csv"
    rules = (servers.REPOSITORY / "certs" / "policy.csv").read_text()
    rules += "p, nobody, orders-*, consume\np, nobody, orders-secret, consume, deny\n"
    policy.write_text(rules)
    server, root = single(workspace, "--acl-policy", str(policy))
    guest = Client(server, "nobody")

    def may_read(log):
        try:
            return guest.read(log) is not None
        except grpc.RpcError:
            return False

    def change(line, log, is_allowed):
        policy.with_suffix(".new").write_text(rules + line)
        policy.with_suffix(".new").rename(policy)
        server.process.send_signal(signal.SIGHUP)
        within(30, lambda: may_read(log) == is_allowed, "the rules are reloaded")

    for name in "orders-eu", "orders-us", "orders-secret", "other":
        root.create(name)
    root.produce("orders-eu", b"0")
    live = events(guest.stream(logs=["orders-*"]))
    equal(next(live), ("orders-eu", 0))
    before = end_of(guest, "orders-*")
    change("p, nobody, other, consume\n", "other", True)
    root.produce("orders-secret", b"0")
    root.delete("orders-secret")
    root.produce("orders-us", b"0")
    equal([next(live), *after(guest, before, "orders-*")], [("orders-us", 0)] * 2, "other logs cause no report")
    change("p, nobody, orders-eu, consume, deny\n", "orders-eu", False)
    root.produce_all(request("orders-eu", b"1", b"2"), request("orders-us", b"1"))
    equal([next(live), next(live)], [("orders-eu", "ACCESS_CHANGED", 1), ("orders-us", 1)])
    equal(after(guest, before, "orders-*"), [("", "ACCESS_CHANGED", 1), ("orders-us", 0), ("orders-us", 1)])
    during = end_of(guest, "orders-*")
    change("", "orders-eu", True)
    root.produce("orders-eu", b"3")
    equal([next(live), next(live)], [("orders-eu", "ACCESS_CHANGED", 1), ("orders-eu", 3)])
    equal(after(guest, during, "orders-*"), [("", "ACCESS_CHANGED", 1), ("orders-eu", 3)])
    equal([each[1] for each in after(guest, before, "orders-*") if each[0] != "orders-us"], [1, 2, 3], "who was away gets all")
    live = events(guest.stream(logs=["d*", "orders-us"]))
    equal([next(live), next(live)], [("orders-us", 0), ("orders-us", 1)])
    change("p, nobody, default, consume\n", "default", True)
    root.produce("default", b"0")
    equal(next(live), ("default", 0), "a log that joins without earlier records causes no report")
    for offset, rule in (2, ""), (3, "p, nobody, default, consume\n"):
        change(rule, "default", bool(rule))
        root.produce("orders-us", b"x")
        equal([next(live), next(live)], [("default", "ACCESS_CHANGED", 1), ("orders-us", offset)])


@check
def a_deleted_log_is_reported_also_when_its_entries_are_gone(workspace):
    cluster, server = alone(workspace, *SMALL_SEGMENTS)
    client = Client(server)
    for name in "o-read", "o-unread", "filler":
        client.create(name)
        client.produce(name, b"0")
    position = end_of(client, "o-*")
    words = "consume", "--log", "o-*", "--follow", "-n", "3"
    with running(cluster, *words, "--on-lost", "skip") as consumer, running(cluster, *words) as strict:
        for each in consumer, strict:
            equal([each.stdout.readline() for _ in range(2)], [b"o-read\t0\n", b"o-unread\t0\n"])
            each.send_signal(signal.SIGSTOP)
        server.kill()
        server.start()
        client = Client(cluster.leader(60))
        client.produce("o-unread", b"1")
        client.delete("o-read")
        client.delete("o-unread")
        lost = ("o-unread", "LOG_DELETED", 1)
        equal(after(client, position, "o-*"), [lost])
        for _ in range(10):
            client.produce("filler", bytes(500_000))
        client.delete("filler")
        client.create("o-unread")
        client.produce("o-unread", b"new")
        within(60, lambda: server.stored_bytes() < 3 * MIB, "the first segments are removed")
        server.kill()
        server.start()
        client = Client(cluster.leader(60))
        consumer.send_signal(signal.SIGCONT)
        output, errors = consumer.communicate(timeout=60)
        equal((consumer.returncode, output), (0, b"o-unread\tnew\n"))
        true(b"the log o-unread was deleted with unread records" in errors, errors)
        strict.send_signal(signal.SIGCONT)
        output, errors = strict.communicate(timeout=60)
        equal((strict.returncode, output, b"has missed records of o-unread" in errors), (11, b"", True), errors)
    equal(after(client, position, "o-*", heartbeat_ms=60_000), [("o-read", "LOG_DELETED", 0), lost, ("o-unread", 0)])
    equal(after(client, position, "o-unread"), [lost, ("o-unread", 0)], "a log that is named in full")
    told = client.in_order("o-*", position=position)[1][0].position
    equal([after(client, start, "o-*") for start in (told, b"")], [[("o-unread", 0)]] * 2, "no second report")


@check
def exactly_the_logs_that_lose_unread_records_are_reported(workspace):
    """More logs are trimmed than a position has starts for."""
    _, client = single(workspace)
    for seed in range(3):
        chance, names = random.Random(seed), [f"s{seed}-{number}" for number in range(50)]
        for name in names:
            client.create(name)
        for _ in range(4):
            client.produce_all(*(request(name, b"a", b"b") for name in chance.sample(names, len(names))))
        due = {name: chance.randrange(1, 8) if number >= 5 else 0 for number, name in enumerate(names)}
        for name, start in due.items():
            client.truncate(name, start)
        records, answers = client.in_order(f"s{seed}-*", max_records=1)
        equal(len(records), sum(8 - start for start in due.values()), f"records with seed {seed}")
        count = chance.randrange(1, 25)
        due.update({name: offset + 1 for name, offset, _ in records[:count]})
        losers = set()
        for name in names:
            start = min(8, due[name] + chance.randrange(2))
            client.truncate(name, start)
            if chance.random() < 0.1:
                client.delete(name)
                start = 8
            if start > due[name]:
                losers.add(name)
        rest = client.in_order(f"s{seed}-*", position=answers[count - 1].position, on_truncated=pb.ON_TRUNCATED_EARLIEST)[1]
        equal({answer.log for answer in rest if answer.lost_records} ^ losers, set(), f"wrong reports with seed {seed}")


@check
def a_loss_is_reported_after_the_name_of_its_log_is_forgotten(workspace):
    _, client = single(workspace)
    client.create("o-1")
    behind = end_of(client, "o-*")
    client.produce("o-1", b"0")
    current = end_of(client, "o-*")
    client.delete("o-1")
    for _ in range(32):
        for method, message in (client.logs.CreateLog, pb.CreateLogRequest), (client.logs.DeleteLog, pb.DeleteLogRequest):
            for call in [method.future(message(name=f"other-{number}"), timeout=60) for number in range(128)]:
                call.result()
    equal([after(client, start, "o-*") for start in (behind, current)], [[("", "LOG_DELETED", 1)], []])
    equal(after(client, current, "*", heartbeat_ms=60_000), [("", "LOG_DELETED", 0)], "one report for many logs")


@check
def an_http_offset_of_a_deleted_log_is_not_used_in_a_new_one(workspace):
    cluster = streams.cluster(workspace)
    stream, stale = streams.Stream(cluster.leader(60)), []
    for round_ in range(3):
        offset = stream.put(body=b"a").headers["stream-next-offset"]
        followed = stream.events("view=records")
        followed.take("message")
        stream.post(b"b")
        if round_ == 2:
            node = next(node for node in cluster.nodes if node is not stream.server)
            stream = stream.at(node)
            stream.head()
            node.terminate()
            node.start()
            within(30, lambda stream=stream: stream.head(None).status == 200, "the server is back")
        equal([stream.get(f"offset={start}").body for start in (offset, 1)], [b"b", b"b"])
        equal(stream.events("view=records", last_event_id=followed.last_id).take("message")["offset"], 1)
        for old, event in stale:
            stream.get(f"offset={old}", 410)
            stream.get("view=records&live=sse", 410, last_event_id=event)
        stale.append((offset, followed.last_id))
        stream.ask("DELETE", 204)
    equal(stale[0], (streams.offset(1), "0"), "the first log of a name has plain offsets")


@check
def a_follower_answers_a_write_with_an_offset_of_the_new_log(workspace):
    cluster = streams.cluster(workspace, elections=False)
    stream = streams.Stream(cluster.leader(60)).having(b"a", b"b")
    forwarded = stream.at(next(node for node in cluster.nodes if node is not stream.server))
    for _ in range(10):
        stream.ask("DELETE", 204)
        offset = forwarded.put(body=b"a").headers["stream-next-offset"]
        equal(offset, stream.head().headers["stream-next-offset"])
        true(offset.startswith(streams.offset(1) + "~"), "the suffix cannot be read as digits")
        forwarded.get(f"offset={offset}")


@check
def consume_does_not_go_on_after_records_that_a_restore_gave_up(workspace):
    cluster, server = alone(workspace)
    cluster.client("produce", "kept")
    Client(server).cursors.CommitCursor(pb.CommitCursorRequest(name="c"), timeout=30)
    cluster.client("backup", str(workspace.path / "backup"))
    cluster.client("produce", "given up")
    with running(cluster, "consume", "--follow", "-n", "3", "--cursor", "c", "--commit-every", "100") as consumer:
        equal([consumer.stdout.readline() for _ in range(2)], [b"kept\n", b"given up\n"])
        consumer.send_signal(signal.SIGSTOP)
        server.kill()
        server.data.rename(workspace.path / "old")
        distlogd("restore", workspace.path / "backup", "--data-dir", server.data, "--keep-cluster-id")
        server.start()
        cluster.client("produce", "--log", "default", "unseen", "later")
        consumer.send_signal(signal.SIGCONT)
        output, errors = consumer.communicate(timeout=60)
        equal((consumer.returncode, output), (12, b""), errors.decode())
    equal(cluster.client("consume", "--cursor", "c"), b"kept\nunseen\nlater\n")


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
