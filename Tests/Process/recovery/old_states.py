"""A server that is cut off, restored or recovered has an old state. Nobody may take that for the current one.

    old_states.py [CHECK ...]
"""

import signal
import sys
import threading

import grpc
from grpc import StatusCode as Code

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients import rawgrpc
from harness.clients.logclient import Client
from harness.clients.pythonlibrary import client as library
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.links.isolation import cut_off
from harness.storage.offlinetools import distlogd

check = checks.Checks()


@check
def backups_and_cursors_pass_over_a_server_that_is_cut_off(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start().await_followers()
    leader = cluster.leader(60)
    old = next(node for node in cluster.nodes if node is not leader)
    client = Client(leader)
    client.create("jobs")
    client.produce("jobs", b"old")
    within(10, lambda: Client(old).read("jobs") == [b"old"], "the follower has the first log")
    cut_off(old)
    client.delete("jobs")
    client.create("jobs")
    client.produce("jobs", b"new")
    client.produce("", b"newest")
    old_first = ",".join([old.address] + [node.address for node in cluster.nodes if node is not old])
    true(b"newest" in cluster.read_past_faults("backup", "-", servers_at=old_first), "the backup has the newest record")
    expect(lambda: list(rpc.ClusterStub(Client(old).channel).Backup(pb.BackupRequest(), timeout=30)), Code.UNAVAILABLE, "NO_LEADER")
    true(b"old" in cluster.read_past_faults("backup", "--local", "-", servers_at=old.address), "a local backup has what the server has")
    # Each consumer chooses one of the three servers at random.
    for number in range(8):
        equal(cluster.client("consume", "jobs", "--cursor", f"s{number}", "--follow", "-n", "1", "--timeout", servers.CLIENT_TIMEOUT),
              b"new\n", "what the program prints")
        with library(cluster, log="jobs") as jobs:
            equal([record.value for record in jobs.consume(cursor=f"p{number}", stop=1)], [b"new"], "what the library returns")
    equal(cluster.read_past_faults("cursor", "list", "--log", "*").count(b"\njobs "), 16, "cursors in the list of all")


@check
def a_restored_log_has_its_settings_and_cursors(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
    client = Client(cluster.leader(60))
    client.update("default", retention_records=1000, retain_for_cursors=pb.TOGGLE_ON)
    cluster.client("cursor", "set", "billing", "--to", "0")
    client.produce("", b"first")
    cluster.client("backup", str(workspace.path / "backup"))
    distlogd("restore", workspace.path / "backup", "--data-dir", workspace.path / "copy")
    copy = Client(workspace.server(data="copy").start())
    equal(copy.read(""), [b"first"], "records")
    equal(copy.describe("default").config, client.describe("default").config, "settings")
    equal(copy.cursors.GetCursor(pb.GetCursorRequest(name="billing"), timeout=30).lag, 1, "lag of the cursor")
    cluster.client("backup", "verify", code=64)


@check
def a_local_backup_saves_the_records_after_damage_in_deleted_ones(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1, flags=["--storage-segment-bytes", "1MiB"]).start()
    node = cluster.leader(60)
    for value in b"deleted", b"kept", bytes(900_000), bytes(900_000):
        Client(node).produce("", value)
    Client(node).truncate("default", 1)
    node.terminate()
    store = min(node.data.glob("logs/*/*.store"))
    store.write_bytes(store.read_bytes().replace(b"deleted", b"DELETED"))
    node.start()
    cluster.client("backup", "--local", str(workspace.path / "backup"))
    true("3 records" in distlogd("restore", workspace.path / "backup", "--dry-run"), "the backup has the other records")


@check
def a_position_from_before_a_recovery_is_refused(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
    node = cluster.leader(60)
    Client(node).create("a")
    Client(node).produce("a", b"first")
    position = Client(node).in_order("*")[1][-1].position
    for each in cluster.nodes:
        each.kill()
    distlogd("recover", node.data, "--confirm", distlogd("recover", node.data, code=10).split()[1])
    node.start()
    cluster.leader(60)
    expect(lambda: Client(node).in_order("*", position=position), Code.FAILED_PRECONDITION, "POSITION_MISMATCH")


@check
def a_server_that_has_just_joined_gives_no_final_refusal(workspace):
    """Until it has applied the log, it knows neither the feature level nor the logs."""
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1, flags=clusters.CALM).start()
    first, new = Client(cluster.nodes[0]), cluster.another()
    first.create("orders")
    refusals, answered = set(), []

    def ask(call):
        while new.is_up():
            try:
                return answered.append(call(client))
            except grpc.RpcError as error:
                if error.code() != Code.UNAVAILABLE:
                    refusals.add(error.details())
    cluster.nodes[0].process.send_signal(signal.SIGSTOP)
    new.begin()
    within(10, lambda: "waiting to join" in new.log(), "the new server listens")
    client = Client(new)
    calls = [lambda client: client.produce("orders", b"b"), lambda client: client.describe("orders")] * 2
    for call in calls:
        threading.Thread(target=ask, args=(call,), daemon=True).start()
    cluster.nodes[0].process.send_signal(signal.SIGCONT)
    within(20, lambda: len(answered) == len(calls), "the new server answers")
    equal(refusals, set(), "refusals that clients do not retry")


@check
def a_server_without_a_leader_does_not_deny_a_log_that_it_has_missed(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
    leader = cluster.leader(60)
    node = next(node for node in cluster.nodes if node is not leader)
    node.terminate()
    Client(leader).create("missed")
    for other in cluster.up():
        other.kill()
    node.start()
    client = Client(node)
    for call in (
        lambda: client.describe("missed"), lambda: client.read("missed", consistency=pb.READ_LOCAL), lambda: list(client.stream(logs=["missed"])),
        lambda: client.cursors.ListCursors(pb.ListCursorsRequest(log="missed"), timeout=30),
    ):
        expect(call, Code.UNAVAILABLE, "NO_LEADER")


@check
def a_server_that_lags_does_not_take_a_position_for_one_in_an_older_log(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start().await_followers()
    leader = cluster.leader(60)
    node, client = next(node for node in cluster.nodes if node is not leader), Client(leader)
    for name in "jobs", "kept", "gone":
        client.create(name)
        client.produce(name, b"0", b"1")
    early = client.in_order("kept", "gone", max_records=1)[1][0].position
    client.delete("gone")
    client.logs.CloseLog(pb.CloseLogRequest(name="jobs"), timeout=30)
    client.produce("kept", b"2")
    equal(len(Client(node).read("kept")), 3, "records of the follower")
    node.terminate()
    client.delete("jobs")
    client.create("jobs")
    client.produce("jobs", b"new", b"newer")
    late = client.in_order("jobs", max_records=1)[1][0].position
    resumed = client.in_order("kept", "jobs", position=early, max_records=1)[1][0].position  # far back, but for the new log
    others = cluster.up()
    for other in others:
        other.kill()
    node.start()
    client = Client(node)
    for position in late, resumed:
        expect(lambda: list(client.stream(logs=["jobs"], position=position)), Code.UNAVAILABLE, "NO_LEADER")
    expect(lambda: list(client.stream(logs=["job*"], position=late, stop=pb.STOP_END)), Code.UNAVAILABLE, "NO_LEADER")
    true(next(client.stream(logs=["job*", "default"], position=late, heartbeat_ms=100)).heartbeat, "following a prefix needs no leader")
    end = next(client.stream(logs=["kept"], start=pb.START_NEXT, heartbeat_ms=100)).position
    true(next(client.stream(logs=["kept"], position=end, heartbeat_ms=100)).heartbeat, "nor does the server's own end")
    answers = client.stream(logs=["kept", "gone"], position=early, on_truncated=pb.ON_TRUNCATED_EARLIEST, stop=pb.STOP_END)
    equal([record.value for answer in answers for record in answer.records], [b"1", b"2"], "a position that it knows needs no leader")
    cluster.start(others).leader(60)
    within(20, lambda: clusters.servers_of(node).leader_id, "the follower knows the leader")
    equal(next(answer for answer in client.stream(logs=["jobs"], position=late) if answer.records).records[0].value, b"newer")


@check
def a_read_that_ends_while_it_waits_for_the_leader_frees_its_request(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
    leader = cluster.leader(60)
    node = next(node for node in cluster.nodes if node is not leader)
    request = pb.ConsumeRequest(log="unknown", cursor="a" * 60_000).SerializeToString()
    with rawgrpc.Connection(node.address, cluster.root, timeout=30) as connection:
        before = most = node.resident_bytes()
        statuses = set()
        for other in cluster.nodes:
            if other is not node:
                other.freeze()
        for _ in range(30):
            streams = [connection.start("/log.v1.Log/Consume", request, True, ("grpc-timeout", "20m")) for _ in range(20)]
            statuses |= {connection.reply(stream).status for stream in streams}
            most = max(most, node.resident_bytes())
    true(4 in statuses and statuses <= {4, 14}, f"the calls end at their deadline or without a leader, not with {statuses}")
    true(most - before < 10 << 20, f"the server has grown by {most - before >> 20} MiB")


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
