"""No decision relies on a server whose disk hangs or has failed, or that stops. Such a server gives no stale answer.

sick_servers.py [CHECK ...]
"""

# more:

import contextlib
import errno
import socket
import sys

from harness import checks, clusters, servers, testclock
from harness.bucket import buckets
from harness.checks import HANG, equal, true, within
from harness.clients import stubs, web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas
from harness.storage import faults

check = checks.Checks()
FOR_GOOD = 1 << 60
NOTICES_HANGS = ["--raft-election-timeout", "1500ms", "--raft-slow-disk-timeout", "4s"]
PAGES = ["/v1/stream/orders", "/v1/logs", "/v1/logs?prefix=orders", "/v1/consumers", "/v1/group?name=billing",
         "/v1/cursors/orders", "/v1/keys/orders?key=k", "/"]


def start(workspace, flags):
    cluster = kafkas.Cluster(workspace, flags=flags)
    disks = {node: faults.Faults(workspace, node) for node in cluster.nodes}
    cluster.start().await_followers().await_brokers()
    cluster.create("orders")
    cluster.client("cluster", "health", "--wait", "--lag", "0")
    leader = cluster.leader()
    return cluster, disks, [leader, *(node for node in cluster.nodes if node is not leader)]


def http(node, path, method="GET"):
    return web.ask(node.http_port, method, path, tls=web.context(node.cluster.root), timeout=HANG)


def refuses(leader, reason, *words):
    leader.cluster.client("cluster", *words, code=12, says=reason, servers_at=leader.address)


def refuses_reads(node):
    """Waits until `node` is not ready, and refuses a read. Then tries all other ways to read."""
    within(HANG, lambda: http(node, "/readyz").status == 503 and http(node, "/v1/logs").status == 503, f"{node.id} is not ready")
    client = Client(node)
    for read in (lambda: client.read("orders", consistency=0), lambda: client.offsets("orders"), client.names,
                 lambda: client.cursors.ListCursors(pb.ListCursorsRequest(log="orders"), timeout=HANG)):
        equal(stubs.failure(read).info.reason, "NOT_READY")
    equal({path: http(node, path).reason() for path in PAGES}, dict.fromkeys(PAGES, "NOT_READY"))
    equal([http(node, "/v1/stream/orders", "HEAD").status, http(node, "/v1/cluster").status], [503, 200])
    with node.cluster.raw(node) as kafka:
        true(kafka.fetch("orders").error_code and kafka.list_offset("orders").error_code, "Kafka's reads are refused")
        true(kafka.ask("DescribeLogDirs", topics=None).error_code, "and the sizes of its partitions")
        kafka.send("Metadata", 9, topics=None)
        with contextlib.suppress(ConnectionError):
            true(not kafka.frame(), "the connection is closed, so that the client asks another server")


@check
def a_follower_whose_disk_hangs_counts_as_down_and_serves_no_reads(workspace):
    cluster, disks, (leader, sick, healthy) = start(workspace, NOTICES_HANGS)
    tail = Client(sick).stream(log="orders", start=pb.START_EARLIEST, timeout=HANG)
    Client(leader).produce("orders", b"before")
    next(answer for answer in tail if answer.records)
    cluster.client("cluster", "health", "--wait", "--lag", "0")
    disks[sick]["delay"] = FOR_GOOD
    # Nothing is being written, so nobody knows of the hang yet.
    refuses(leader, f"start or repair {sick.id} first", "remove", healthy.id, "--yes")
    within(HANG, lambda: b"SLOW_DISK" in cluster.client("cluster", "status"), "the alarm")
    for words in ["remove", healthy.id, "--yes"], ["transfer", sick.id]:
        refuses(leader, f"{sick.id} waits for a disk that hangs", *words)
    Client(leader).produce("orders", b"goes on")
    refuses_reads(sick)
    equal(stubs.failure(lambda: list(tail)).info.reason, "NOT_READY", "the end of an open stream")
    disks[sick]["delay"] = 0
    within(HANG, lambda: http(sick, "/readyz").status == 200, "it is ready again")
    equal(Client(sick).read("orders"), [b"before", b"goes on"])
    cluster.client("cluster", "remove", healthy.id, "--yes")


@check
def a_leader_whose_disk_hangs_is_not_ready(workspace):
    _, disks, (leader, *_) = start(workspace, NOTICES_HANGS)
    with testclock.idle_time():
        disks[leader]["delay"] = FOR_GOOD
        Client(leader).produce("orders", b"x")
    refuses_reads(leader)
    disks[leader]["delay"] = 0
    within(HANG, lambda: http(leader, "/readyz").status == 200, "it is ready again")
    equal(Client(leader).read("orders"), [b"x"])


@check
def a_server_with_a_failed_disk_has_answered_what_is_committed_and_serves_no_reads_beside_a_leader(workspace):
    cluster, disks, (leader, *others) = start(workspace, clusters.CALM)
    disks[leader]["delay"] = FOR_GOOD
    equal(Client(leader).produce("orders", b"committed").offset, 0)
    disks[leader].arm(faults.SYNC, 1, errno.EIO, lasting=True)
    disks[leader]["delay"] = 0
    within(HANG, lambda: "STORAGE_FAILED" in leader.log(), "the disk fails")
    equal(Client(cluster.leader(among=others)).read("orders"), [b"committed"])
    refuses_reads(leader)


@check
def a_failed_follower_serves_no_reads_beside_a_leader(workspace):
    cluster, disks, (leader, sick, _) = start(workspace, clusters.CALM)
    disks[sick].arm(faults.SYNC, 1, errno.EIO, lasting=True)
    Client(leader).produce("orders", b"x")
    refuses_reads(sick)
    cluster.client("cluster", "verify", code=10, says=f"{sick.id} did not answer, or cannot store records")

    def brokers():
        with cluster.raw(leader) as kafka:
            return len(kafka.ask("Metadata", 9, topics=[]).brokers)
    within(HANG, lambda: brokers() == 2, "the leader does not send Kafka's clients to it")


@check
def followers_that_stop_together_both_leave(workspace):
    cluster, _, (leader, *followers) = start(workspace, [*clusters.CALM, "--shutdown-leave", "on"])
    with testclock.idle_time():
        for node in followers:
            node.signal()
        equal([node.wait() for node in followers], [0, 0])
    equal([server.id for server in clusters.servers_of(leader).servers], [leader.id])
    cluster.client("produce", "goes on", servers_at=leader.address)


@check
def a_stopping_server_is_never_chosen_and_never_campaigns(workspace):
    key = workspace.path / "credentials"
    key.write_text(buckets.credentials_text())
    with socket.create_server(("127.0.0.1", 0)) as silent:
        bucket = ["--bucket-url", f"http://127.0.0.1:{silent.getsockname()[1]}/logs/a", "--bucket-credentials", str(key)]
        cluster, _, (leader, stopping, third) = start(workspace, clusters.CALM + bucket)
        Client(leader).produce("orders", b"not in the bucket")
        before = len(stopping.log())
        with testclock.idle_time():
            stopping.signal()
            within(HANG, lambda: http(stopping, "/readyz").status == 503, "the stop begins")
            refuses(leader, f"{stopping.id} is stopping", "transfer", stopping.id)
            refuses(leader, f"{stopping.id} is stopping", "remove", third.id, "--yes")
            cluster.client("cluster", "transfer", servers_at=leader.address)
        true(cluster.leader(among=[leader, third]) is third, "the fit follower leads")
        Client(third).produce("orders", b"goes on")
        equal(stopping.wait(), 0)
        true("this server leads" not in stopping.log()[before:], stopping.log()[before:])


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
