"""A leader with a hanging or slow disk.

slow_leader.py [CHECK ...]
"""

import concurrent.futures
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Python"))

import checks
import clusters
import faults
import kafkas
import rawkafka
import servers
import web
from checks import HANG, equal, true, within
from history import History, judge
from logclient import Client
from stubs import log_pb2 as pb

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
        equal([call.done() for call in later], [False] * len(later))
        disks[leader]["delay"] = 0
        equal([call.result(HANG) for call in later], [5] * len(later))
    true(cluster.verify()["same"], "all servers have the same records")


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
