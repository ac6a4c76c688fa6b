"""A server that loses the end of its log, by damage or by `verify --repair`, does not lead a second cluster or serve a log with a hole.

    repairs.py [CHECK ...]
"""

import os
import re
import signal
import subprocess
import sys

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2
from harness.storage.offlinetools import distlogd
from harness.storage.packedlogs import MIB, alone, fill_and_pack
from harness.storage.packfiles import files

check = checks.Checks()


def refusal(node):
    done = subprocess.run([servers.program("distlogd"), "verify", node.data, "--repair"], capture_output=True, text=True, timeout=120,
                          stdin=subprocess.DEVNULL)
    equal(done.returncode, 10, done.stderr)
    return done.stderr


def recover(node):
    cluster_id = re.search(r"cluster +(\S+)", distlogd("recover", node.data, code=10))[1]
    true("is now cluster" in distlogd("recover", node.data, "--confirm", cluster_id), "the cluster has a new id")


@check
def a_repair_does_not_make_the_first_server_the_only_member_again(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
    node = cluster.leader(60)
    Client(node).produce("", b"early")
    Client(node).produce("", b"MARKMARK")
    cluster.start([cluster.another()])
    within(20, lambda: len(clusters.servers_of(node).servers) == 2, "the second server has joined")
    for server in cluster.nodes:
        server.kill()
    # No entry and no checkpoint tells of the second server any more.
    store = next(node.data.glob("logs/*/*.store"))
    store.write_bytes(rest := store.read_bytes().partition(b"MARKMARK")[0])
    store.with_name("meta").unlink()
    repair = ["verify", node.data, "--repair", "--confirm", store.parent.name]
    distlogd(*repair, code=10)
    equal(store.read_bytes(), rest, "the log")
    distlogd(*repair, "--force", code=10)
    node.begin()
    true(node.process.wait(60) != 0 and "a repair is not finished" in node.log(), "the server does not start with the old cluster id")
    recover(node)
    node.start()
    equal(Client(node).read(""), [b"early"])


@check
def the_advice_in_place_of_a_repair_keeps_all_records(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
    node = cluster.leader(60)
    Client(node).produce("", b"MARKMARK")
    Client(node).produce("", b"later")
    cluster.start([second := cluster.another()])
    within(20, lambda: len(clusters.servers_of(second).servers) == 2, "the second server has joined")
    node.kill()
    store = next(node.data.glob("logs/*/*.store"))
    store.write_bytes(store.read_bytes().replace(b"MARKMARK", b"MARKMARX"))
    told = refusal(node)
    true("Start this server with --join" in told, told)
    cluster.seeds, node.expect = [second.address], 0
    node.start()
    cluster.leader(60)
    equal(Client(node).read(""), [b"MARKMARK", b"later"])


@check
def the_first_advice_keeps_all_records_although_a_member_is_lost(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
    node = cluster.leader(60)
    lost, lagging = [server for server in cluster.nodes if server is not node]
    Client(node).produce("", b"MARKMARK")
    within(20, lambda: b"MARKMARK" in next(lagging.data.glob("logs/*/*.store")).read_bytes(), "the follower has the record")
    equal(lagging.terminate(), 0)
    Client(node).produce("", b"late")
    lost.kill()
    node.kill()
    store = next(node.data.glob("logs/*/*.store"))
    store.write_bytes(store.read_bytes().replace(b"MARKMARK", b"MARKMARX"))
    true("1. Start all other members that are left" in (told := refusal(node)), told)
    cluster.start([lagging, node])
    equal(Client(cluster.leader(60, among=[lagging, node])).read(""), [b"MARKMARK", b"late"])


def follow_the_last_advice(cluster, damaged, other):
    """Does what the refusal says if no other way works. Returns the records of the new cluster."""
    told = refusal(damaged)
    true("Repeat this command with --force. Then choose one of the members" in told, told)
    told = subprocess.check_output([servers.program("distlogd"), "recover", "--help"], text=True, timeout=120)
    true(re.search(r"highest\s+term;.*highest\s+index", told, re.DOTALL), "the help has the rule that is applied below")
    distlogd("verify", damaged.data, "--repair", "--force", "--confirm", next(damaged.data.glob("logs/*")).name, code=10)

    def last_entry(node):
        return tuple(map(int, re.search(r"last entry +term (\d+), index (\d+)", distlogd("recover", node.data, code=10)).groups()))
    recover(latest := max(damaged, other, key=last_entry))
    cluster.seeds = [latest.address]
    latest.start()
    return Client(latest).read("")


@check
def after_a_forced_repair_a_server_is_still_ahead_of_a_voter_that_lags(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
    node = cluster.leader(60)
    lost, lagging = [server for server in cluster.nodes if server is not node]
    lagging.kill()
    Client(node).produce("", b"late")
    node.kill()
    lost.kill()
    next(node.data.glob("logs/*/meta")).unlink()
    node.begin()
    true(node.process.wait(60) != 0 and "if other servers of its cluster have a leader, remove" in node.log(), "the only copy is not given up")
    equal(follow_the_last_advice(cluster, node, lagging), [b"late"])


@check
def after_a_forced_repair_a_learner_with_more_records_can_be_recovered(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
    node = cluster.leader(60)
    cluster.start([learner := cluster.another()])
    within(20, lambda: [server.role for server in clusters.servers_of(node).servers] == [log_pb2.SERVER_ROLE_VOTER, log_pb2.SERVER_ROLE_LEARNER],
           "the learner has joined")
    Client(node).produce("", b"MARKMARK")
    within(20, lambda: b"MARKMARK" in next(learner.data.glob("logs/*/*.store")).read_bytes(), "the learner has the record")
    equal([learner.terminate(), node.terminate()], [0, 0])
    store = next(node.data.glob("logs/*/*.store"))
    data = store.read_bytes()
    store.write_bytes(data[:data.rindex(b"DLFR", 0, data.index(b"MARKMARK"))])
    store.with_name("meta").unlink()
    equal(follow_the_last_advice(cluster, node, learner), [b"MARKMARK"])


@check
def a_repair_that_undoes_a_recovery_asks_for_another(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
    node = cluster.leader(60)
    Client(node).produce("", b"early")
    Client(node).produce("", b"MARKMARK")
    for server in cluster.nodes:
        server.kill()
    recover(node)
    store = next(node.data.glob("logs/*/*.store"))
    store.write_bytes(store.read_bytes().replace(b"MARKMARK", b"MARKMARX"))
    distlogd("verify", node.data, "--repair", "--confirm", store.parent.name, code=10)
    recover(node)
    node.start()
    equal(Client(node).produce("", b"next").offset, 1)


@check
def a_server_that_has_joined_gets_its_name_back_after_a_recovery(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
    Client(cluster.leader(60)).produce("", b"MARKMARK")
    cluster.start([node := cluster.another()])
    within(20, lambda: node.id in [server.id for server in clusters.servers_of(node).servers], "the second server has joined")
    equal([server.terminate() for server in reversed(cluster.nodes)], [0, 0])
    store = next(node.data.glob("logs/*/*.store"))
    repair = ["verify", node.data, "--repair", "--confirm", store.parent.name]
    (node.data / "identity").unlink()
    distlogd(*repair)  # This gives up no entry.
    store.write_bytes(damaged := store.read_bytes().replace(b"MARKMARK", b"MARKMARX"))
    (node.data / "formation").rename(node.data / "away")
    distlogd(*repair, "--force", code=10)
    equal(store.read_bytes(), damaged, "the log of a server that could not start afterwards")
    (node.data / "away").rename(node.data / "formation")
    distlogd(*repair, "--force", code=10)
    (node.data / "formation").rename(node.data / "away")
    true("the file formation is missing" in refusal(node), "the repair is not finished without it")
    (node.data / "away").rename(node.data / "formation")
    recover(node)
    node.start()
    within(20, lambda: [server.id for server in clusters.servers_of(node).servers] == [node.id], "the server has its name")


@check
def a_single_server_that_has_moved_or_refused_another_is_repaired_without_force(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
    node = cluster.leader(60)
    Client(node).produce("", b"MARKMARK")
    (twin := cluster.another(name=node.id)).begin()
    within(20, lambda: "the cluster refuses this server" in twin.log(), "a server with the same name is refused")
    twin.kill()
    equal(node.terminate(), 0)
    node.port = node.fixed_port = clusters.free_ports(1)[0]
    cluster.seeds = [node.address]
    node.start()
    within(20, lambda: str(node.port).encode() in next(node.data.glob("logs/*/*.store")).read_bytes(), "the log has the new address")
    equal(node.terminate(), 0)
    store = next(node.data.glob("logs/*/*.store"))
    store.write_bytes(store.read_bytes().replace(b"MARKMARK", b"MARKMARX"))
    distlogd("verify", node.data, "--repair", "--confirm", store.parent.name)


@check
def a_repair_says_that_it_cuts_named_logs(workspace):
    _, node, client = alone(workspace, "orders")
    for value in b"kept", b"MARKMARK", b"later":
        client.produce("orders", value)
    equal(node.terminate(), 0)
    store = next(node.data.glob("logs/*/*.store"))
    store.write_bytes(store.read_bytes().replace(b"MARKMARK", b"MARKMARX"))
    true("--repair ends all logs here" in (told := distlogd("verify", node.data, code=10)), told)
    distlogd("verify", node.data, "--force", code=64)
    told = subprocess.check_output([servers.program("distlogd"), "verify", node.data, "--repair", "--confirm", store.parent.name],
                                   stderr=subprocess.STDOUT, text=True, timeout=120)
    true("It holds 1 record in named logs (deleted ones included)" in told, told)


def packed_before_a_truncation(workspace):
    """A stopped server whose packs lack records, and the store that has their truncation after the record MARKMARK."""
    _, node, client = alone(workspace, "short", "kept")

    def close_segment():
        store = files(node, "*.store")[-1]
        while files(node, "*.store")[-1] == store:
            client.produce("busy", bytes(MIB // 4))
        return store
    # The first pack is too large to be merged with the second.
    for _ in range(5):
        client.produce_all(request("short", b"x"), request("kept", bytes(190_000)))
    fill_and_pack(node)
    for _ in range(5):
        client.produce_all(request("short", b"x"), request("kept", bytes(30_000)))
    packed = close_segment()
    client.produce("short", b"live")
    client.produce("short", b"MARKMARK")
    client.truncate("short", 10)
    damaged = close_segment()
    within(20, lambda: not packed.exists(), "the second five records are packed away")
    equal(node.terminate(), 0)
    return node, damaged


@check
def a_repair_that_rebuilds_the_meta_file_of_a_shortened_log_leaves_no_hole(workspace):
    node, damaged = packed_before_a_truncation(workspace)
    for store in files(node, "*.store"):
        if store > damaged:
            store.unlink()
            store.with_suffix(".index").unlink()
    data = damaged.read_bytes()
    damaged.write_bytes(data[:data.rindex(b"DLFR", 0, data.index(b"MARKMARK"))])
    damaged.with_name("meta").unlink()
    distlogd("verify", node.data, "--repair", "--confirm", damaged.parent.name)
    node.start()
    equal(Client(node).in_order("short")[0], [("short", 10, b"live")])


@check
def a_repair_that_cuts_off_a_truncation_leaves_no_hole(workspace):
    node, damaged = packed_before_a_truncation(workspace)
    damaged.write_bytes(damaged.read_bytes().replace(b"MARKMARK", b"MARKMARX"))
    words = ["verify", node.data, "--repair", "--confirm", damaged.parent.name]
    # Nobody reads this pipe, so the repair dies when it reports the cut, before its last step.
    reader, writer = os.pipe()
    os.close(reader)
    interrupted = subprocess.run([servers.program("distlogd"), *words], stdout=subprocess.DEVNULL, stderr=writer, timeout=120)
    os.close(writer)
    equal(interrupted.returncode, -signal.SIGPIPE)
    true("a repair is not finished" in distlogd("verify", node.data, code=10), "verify reports it")
    node.begin()
    true(node.process.wait(60) != 0 and "a repair is not finished" in node.log(), "the server does not start")
    distlogd(*words)
    distlogd("verify", node.data, "--repair")  # Nothing is left to confirm.
    node.start()
    equal(Client(node).in_order("short")[0], [("short", 10, b"live")])
    equal(len(Client(node).read("kept")), 10)


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
