"""A leader with a hanging or slow disk.

slow_leader.py [CHECK ...]
"""

# more:

import concurrent.futures
import sys

from harness import checks, clusters, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients import stubs, web
from harness.clients.history import History, judge
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas, rawkafka
from harness.storage import faults

check = checks.Checks()


def start(workspace, flags):
    cluster = kafkas.Cluster(workspace, flags=flags)
    disks = {node: faults.Faults(workspace, node) for node in cluster.nodes}
    cluster.start().await_followers().await_brokers()
    return cluster, disks


@check
def every_port_writes_while_the_leaders_disk_hangs_and_later_requests_see_the_records(workspace):
    cluster, disks = start(workspace, clusters.CALM)
    leader = cluster.leader()
    client, other = Client(leader), Client(next(node for node in cluster.nodes if node is not leader))
    cluster.create("orders")
    client.produce("orders", b"0")
    cluster.client("cluster", "health", "--wait", "--lag", "0")

    def http(method, body=None):
        headers = {"content-type": "application/octet-stream"}
        return web.ask(leader.http_port, method, "/v1/stream/orders", body, headers, web.context(cluster.root), timeout=HANG)

    def commit(by, name):
        return by.cursors.CommitCursor(pb.CommitCursorRequest(log="orders", name=name, next_offset=5), timeout=HANG).next_offset

    with cluster.raw(leader) as kafka, concurrent.futures.ThreadPoolExecutor(8) as threads:
        disks[leader]["delay"] = 1 << 60
        equal([client.produce("orders", b"1").offset, other.produce("orders", b"2").offset], [1, 2])
        equal(kafka.produce("orders", rawkafka.batch(b"3")).base_offset, 3)
        equal(http("POST", b"4").status, 204)
        equal(other.read("orders"), [b"%d" % number for number in range(5)], "a follower serves them meanwhile")
        later = [threads.submit(call) for call in (
            lambda: len(client.read("orders", consistency=0)), lambda: client.offsets("orders")[1], lambda: len(http("GET").body),
            lambda: kafka.fetch("orders").high_watermark, lambda: commit(client, "here"), lambda: commit(other, "forwarded"))]
        for _ in range(100):
            client.produce("default", b"goes on")
        equal(web.ask(leader.http_port, path="/metrics", tls=web.context(cluster.root)).status, 200)
        equal([call.done() for call in later], [False] * len(later))
        disks[leader]["delay"] = 0
        equal([call.result(HANG) for call in later], [5] * len(later))
    true(cluster.verify()["same"], "all servers have the same records")


@check
def an_idempotent_producer_is_not_limited_by_what_the_leaders_disk_lacks(workspace):
    cluster, disks = start(workspace, clusters.CALM)
    leader, history = cluster.leader(), History()
    producer = clusters.Producer(cluster, "p", history)
    producer.produce()
    cluster.await_same_end()
    disks[leader]["delay"] = 1 << 60
    for _ in range(150):
        producer.produce()
    equal(producer.refusals.get("RATE_LIMITED", 0), 0)
    disks[leader]["delay"] = 0
    cluster.await_same_end()
    equal(judge(history, clusters.read_all(leader)), [])


@check
def a_leader_whose_disk_hangs_for_good_serves_no_read_without_what_it_has_acknowledged(workspace):
    cluster, disks = start(workspace, ["--raft-election-timeout", "1500ms", "--raft-slow-disk-timeout", "4s"])
    leader = cluster.leader()
    client = Client(leader)
    with testclock.idle_time():
        disks[leader]["delay"] = 1 << 60
        client.produce("default", b"x")
    for read in (lambda: client.read("default", consistency=0), lambda: client.offsets("default")):
        equal(stubs.failure(read).info.reason, "NOT_READY")
    disks[leader]["delay"] = 0
    within(HANG, lambda: clusters.first_offset(leader) == 0, "it serves again")


@check
def offsets_of_a_new_log_and_a_clean_stop_wait_for_the_leaders_disk(workspace):
    cluster, disks = start(workspace, clusters.CALM)
    leader = cluster.leader()

    def http(method, body=None):
        headers = {"content-type": "application/octet-stream"}
        answer = web.ask(leader.http_port, method, "/v1/stream/again", body, headers, web.context(cluster.root), timeout=HANG)
        return answer.headers["stream-next-offset"]
    http("PUT", b"old")
    http("DELETE")
    disks[leader]["delay"] = 300_000_000
    equal(http("PUT", b"new"), http("HEAD"), "the offset, with the mark of its log")
    disks[leader]["delay"] = 1 << 60
    for value in (b"being written", b"queued behind it"):
        Client(leader).produce("default", value)
    for node in cluster.nodes:
        if node is not leader:
            node.kill()
    leader.signal()
    within(HANG, lambda: "draining" in leader.log(), "the stop begins")
    testclock.rest(2)
    disks[leader]["delay"] = 0
    equal(leader.wait(), 0)
    true(any(b"queued behind it" in path.read_bytes() for path in leader.data.glob("logs/*/*.store")), "its folder has it")


@check
def a_slow_leader_hands_over_and_is_named(workspace):
    cluster, disks = start(workspace, ["--raft-election-timeout", "1500ms"])
    slow, history = cluster.leader(), History()
    producer = clusters.Producer(cluster, "p", history)
    producer.produce()
    disks[slow]["delay"] = 300_000_000
    within(HANG, lambda: producer.produce() and "much slower than a majority" in slow.log(), "the leader hands over")
    named = f"the disk of {slow.id} is slow"
    within(HANG, lambda: producer.produce() and any(named in node.log() for node in cluster.nodes), "the alarm")
    leader = cluster.leader()
    true(leader is not slow, "another server leads")
    true(named in cluster.client("cluster", "status").decode(), "the status names it")
    metrics = web.ask(leader.http_port, path="/metrics", tls=web.context(cluster.root)).body.decode()
    true(f'distlog_slow_server_seconds{{server="{slow.id}",cause="disk"}}' in metrics, "the metric")
    cluster.client("cluster", "health", "--wait")
    disks[slow]["delay"] = 0
    within(HANG, lambda: producer.produce() and b"SLOW_SERVER" not in cluster.client("cluster", "status"), "the alarm ends")
    cluster.await_same_end()
    equal(judge(history, clusters.read_all(slow)), [])


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
