"""Questions and messages for operators of a cluster: removals, a server with an empty folder, `doctor`
when writes have stopped.

    operators.py [name of a check...]
"""

import json
import pathlib
import shutil
import signal
import subprocess
import sys

import grpc

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients.stubs import log_pb2, log_pb2_grpc

check = checks.Checks()


def client_command(cluster, *words, at=None, timeout=servers.CLIENT_TIMEOUT):
    return [servers.program("distlog-client"), "--servers", at or cluster.addresses(), "--ca", cluster.root.ca, "--cert",
            cluster.root.certificate, "--tls-key", cluster.root.key, "--timeout", timeout, *words]


def output_of(cluster, *words, code=0, at=None, timeout=servers.CLIENT_TIMEOUT):
    """The whole output of distlog-client. `code` is the expected exit code, or several possible ones."""
    done = subprocess.run(
        client_command(cluster, *words, at=at, timeout=timeout), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240)
    text = done.stdout + done.stderr
    true(done.returncode in (code if isinstance(code, tuple) else (code,)),
         f"exit code {done.returncode} of {' '.join(words)} ({text[-700:]})")
    return text


def wait_until_healthy(cluster):
    within(30, lambda: "Writes stopped" not in output_of(cluster, "cluster", "status", code=(0, 10)), "writes go on")
    cluster.client("--timeout", "30s", "cluster", "health", "--wait")
    cluster.leader()


@check
def a_removal_reports_its_consequences_and_needs_a_confirmation(cluster):
    leader = cluster.leader()
    refused = output_of(cluster, "cluster", "remove", leader.id, code=64)
    true(f"remove {leader.id}, the leader, from the cluster. 2 servers remain; if one fails, writes stop" in refused, refused)
    true("--yes" in refused, refused)
    shown = json.loads(output_of(cluster, "cluster", "remove", leader.id, "--dry-run", "-o", "json"))
    equal((shown["removed"], shown["votersLeft"]), (leader.id, 2))
    true("not a member" in output_of(cluster, "cluster", "remove", "nobody", code=1), "a server that is not there")
    equal(len(json.loads(output_of(cluster, "servers", "-o", "json"))["servers"]), 3, "servers")


@check
def a_removal_ends_with_its_caller(cluster):
    """The caller leaves while the leader asks the other servers whether they are up. Two of the
    three remaining voters are."""
    added = cluster.another()
    added.start()
    cluster.client("cluster", "add", added.id, added.address)
    within(20, lambda: all(server.role == log_pb2.SERVER_ROLE_VOTER
                           for server in clusters.servers_of(cluster.leader()).servers), "it is a voter")
    leader = cluster.leader()
    slow = next(node for node in cluster.nodes if node not in (leader, added))
    slow.freeze()
    try:
        leader.call(lambda channel: log_pb2_grpc.ClusterStub(channel).RemoveServer(
            log_pb2.RemoveServerRequest(id=added.id), timeout=0.4))
        raise AssertionError("the call was answered, although a voter hangs")
    except grpc.RpcError as error:
        equal(error.code(), grpc.StatusCode.DEADLINE_EXCEEDED)
    finally:
        slow.signal(signal.SIGCONT)
    wait_until_healthy(cluster)
    equal(len(clusters.servers_of(cluster.leader()).servers), 4, "servers")
    # This removal asks the same servers after the first one, and fails if that one has taken effect.
    cluster.client("cluster", "remove", "--yes", added.id)
    added.terminate()
    cluster.nodes.remove(added)


@check
def a_removal_that_would_stop_writes_names_the_server_that_is_down(cluster):
    leader = cluster.leader()
    down, other = (node for node in cluster.nodes if node is not leader)
    down.kill()
    told = output_of(cluster, "cluster", "remove", other.id, "--yes", code=12, at=leader.address)
    true(f"start or repair {down.id} first; --force removes the server anyway, and writes stop" in told, told)
    refused = lambda: output_of(cluster, "cluster", "remove", other.id, "--dry-run", code=(0, 12))
    within(10, lambda: "without --force, the cluster refuses" in refused(), "a dry run says the same")
    true(f"start or repair {down.id} first" in output_of(cluster, "cluster", "remove", other.id, "--dry-run", code=12), "and what to do")
    told = output_of(cluster, "cluster", "remove", other.id, "--dry-run", "--force")
    true(f"Writes stop at once: {down.id} is down" in told, told)
    told = output_of(cluster, "cluster", "transfer", down.id, code=12)
    true(f"{down.id} is down" in told, told)
    down.start()
    wait_until_healthy(cluster)


@check
def a_server_with_an_empty_folder_is_not_reported_as_behind(cluster):
    cluster.client("produce", text=b"".join(b"%d\n" % number for number in range(5000)))
    wiped, *others = sorted(cluster.nodes, key=lambda node: node is cluster.leader())
    wiped.kill()
    shutil.rmtree(wiped.data)
    wiped.start()
    remedy = f"run `cluster remove {wiped.id}`, and it joins again by itself"
    for node in others:
        within(10, lambda: remedy in output_of(cluster, "cluster", "status", at=node.address), f"{node.id} says what to do")
        told = output_of(cluster, "cluster", "health", code=10, at=node.address)
        true(remedy in told and "behind" not in told, told)
    for at in (wiped.address, cluster.addresses()):
        told = output_of(cluster, "doctor", code=10, at=at)
        true(f"{wiped.id} at {wiped.address} is not a member" in told, told)
    output_of(cluster, "cluster", "remove", wiped.id, "--yes", at=others[0].address)
    output_of(cluster, "cluster", "add", wiped.id, wiped.address, at=others[0].address)
    wait_until_healthy(cluster)
    output_of(cluster, "doctor")


@check
def the_timestamp_of_the_last_record_survives_a_leader_change(cluster):
    def last_time():
        return cluster.leader().call(lambda channel: log_pb2_grpc.LogsStub(channel).DescribeLog(
            log_pb2.DescribeLogRequest(), timeout=clusters.LONG)).last_timestamp_unix_nano
    cluster.client("produce", text=b"the last\n")
    before = last_time()
    cluster.client("cluster", "transfer")
    wait_until_healthy(cluster)
    equal(last_time(), before)


@check
@testclock.idle_time()
def doctor_reports_that_writes_have_stopped(cluster):
    leader = cluster.leader()
    hung, other = (node for node in cluster.nodes if node is not leader)
    hung.freeze()
    try:
        current = cluster.leader(among=[leader, other])
        told = output_of(cluster, "doctor", code=10, timeout="4s")
        true(f"{current.id} is the leader and accepts writes" in told, told)
        told = output_of(cluster, "produce", "x", code=(69, 75), at=hung.address, timeout="4s")
        true(hung.address in told, told)
    finally:
        hung.signal(signal.SIGCONT)
    wait_until_healthy(cluster)
    single = cluster.workspace.server(data="single").start()
    told = output_of(cluster, "doctor", code=10, at=f"{leader.address},{single.address}")
    true("different clusters" in told, told)
    equal(single.terminate(), 0)
    hung.kill()
    other.kill()
    told = within(20, lambda: (lambda text: text if "Writes stopped" in text else None)(
        output_of(cluster, "doctor", code=10, at=leader.address)), "it says that writes have stopped")
    true("1 of 3 servers up, 2 needed" in told, told)
    with open(cluster.workspace.path / "tail", "w+b") as notes:
        tail = subprocess.Popen(
            client_command(cluster, "tail", "--from", "latest", at=leader.address), stdout=subprocess.DEVNULL, stderr=notes)
        try:
            text = lambda: pathlib.Path(notes.name).read_text()
            within(30, lambda: "there is no leader" in text(), "a reader reports why there are no records")
            hung.start()
            other.start()
            within(30, lambda: "there is a leader again" in text(), "and when it is over")
        finally:
            tail.terminate()
            tail.wait(checks.HANG)
    wait_until_healthy(cluster)


if __name__ == "__main__":
    checks.give_up_after(240)
    with servers.Workspace() as shared:
        sys.exit(check.run(clusters.Cluster(shared, flags=clusters.CALM).start(), only=sys.argv[1:]))
