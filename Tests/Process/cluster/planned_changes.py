"""A planned change fails no write: plain writers use all ports of all servers meanwhile.

planned_changes.py [CHECK ...]
"""

# more:
# long:

import concurrent.futures
import pathlib
import signal
import sys

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients import stubs
from harness.clients.logclient import Client
from harness.clients.plainwriters import Load
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas
from harness.links.slowlink import SlowLink
from harness.security import authority
from harness.storage import faults

check = checks.Checks()
MS = 1_000_000
FOREVER = 1 << 60


class Cluster(kafkas.Cluster):
    """Syncs take 20 ms, so that every change meets writes in flight. Calls to node1 take 60 ms, so that its answers to forwarded
    writes arrive after the news of its successor."""

    def __init__(self, workspace, flags=clusters.CALM):
        self.revocations = workspace.path / "crl.pem"
        super().__init__(workspace, flags=[*flags, "--tls-crl", str(self.revocations), "--tls-reload", "1h"])
        self.revoke()
        self.slow_address = SlowLink(self.nodes[0], round_trip=0.06).address
        self.nodes[0].flags += ["--advertise-rpc", self.slow_address]
        self.start().await_followers().await_brokers()
        self.set_syncs(20 * MS)

    def _add(self, *arguments, **options):
        node = super()._add(*arguments, **options)
        node.disk = faults.Faults(self.workspace, node)
        return node

    def set_syncs(self, nanoseconds):
        for node in self.nodes:
            node.disk["delay"] = nanoseconds

    def lead(self, node):
        request = pb.TransferLeadershipRequest(to_id=node.id)
        node.call(lambda channel: rpc.ClusterStub(channel).TransferLeadership(request, timeout=HANG))

    def revoke(self, *serials):
        ca = authority.Authority("replaced")
        ca.key = serialization.load_pem_private_key((self.workspace.certificates / "ca-key.pem").read_bytes(), None)
        ca.name = x509.load_pem_x509_certificate(pathlib.Path(self.root.ca).read_bytes()).subject
        authority.replace(self.revocations, ca.revocations(*serials))


def certificate(node):
    return pathlib.Path(node.workspace.certificate(node.id).certificate)


def serial(node):
    return x509.load_pem_x509_certificate(certificate(node).read_bytes()).serial_number


def connections(cluster, server):
    """The sockets of the other servers' open connections to `server`."""
    port = int((cluster.slow_address if server is cluster.nodes[0] else server.address).rpartition(":")[2])
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]]
    sockets = {f"socket:[{row[9]}]" for row in rows if int(row[2].rpartition(":")[2], 16) == port}
    return sockets & {path.resolve().name for node in cluster.nodes for path in pathlib.Path(f"/proc/{node.pid}/fd").iterdir()}


def reload(node):
    before = node.log().count("access rules were reloaded")
    node.signal(signal.SIGHUP)
    within(15, lambda: node.log().count("access rules were reloaded") > before, f"{node.id} reloads")


@check
def a_transfer_fails_no_write(workspace):
    cluster = Cluster(workspace)
    with Load(cluster) as load:
        for node in cluster.nodes * checks.scaled(1, 5) + cluster.nodes[:1]:
            cluster.lead(node)
            load.go_on()
        # Only the two followers commit, and the successor has each entry first.
        for _ in range(checks.scaled(1, 5)):
            for slow, successor, third in (cluster.nodes, cluster.nodes[1:] + cluster.nodes[:1]):
                cluster.lead(slow)
                slow.disk["delay"], successor.disk["delay"], third.disk["delay"] = 300 * MS, 20 * MS, 50 * MS
                load.go_on()
                cluster.lead(successor)
                cluster.set_syncs(20 * MS)
                load.go_on()


@check
def a_slow_leader_hands_over_without_a_failed_write_though_the_third_voter_is_slower_than_the_successor(workspace):
    cluster = Cluster(workspace, ["--raft-election-timeout", "1500ms"])
    successor, third = cluster.nodes[1:]
    with Load(cluster) as load:
        cluster.lead(slow := cluster.nodes[0])
        slow.disk["delay"], successor.disk["delay"], third.disk["delay"] = 450 * MS, 20 * MS, 50 * MS
        within(15, lambda: load.check() or "much slower than a majority" in slow.log(), "the leader hands over")
        slow.disk["delay"] = 20 * MS  # or the syncs of a new term and a vote add up to a hang, and it refuses its clients
        within(15, lambda: cluster.leader() is not slow, "another server leads")
        cluster.set_syncs(20 * MS)
        load.go_on()


@check
def new_certificates_fail_no_write_and_neither_does_revoking_the_old_ones(workspace):
    cluster, old = Cluster(workspace), []
    cluster.lead(cluster.nodes[-1])  # The others renew their connections while the leader still has its old certificate.
    with Load(cluster) as load:
        for node in cluster.nodes * checks.scaled(1, 5):
            old.append(serial(node))
            certificate(node).unlink()
            clusters.issue(workspace, node.id)
            before = connections(cluster, node)
            true(before, "no connection is found")
            reload(node)
            within(30, lambda before=before, node=node: not before & connections(cluster, node), "the others connect anew")
            load.go_on()
        cluster.revoke(*old)
        for node in cluster.nodes:
            reload(node)
            load.go_on()
    equal([node.id for node in cluster.nodes if "no longer valid" in node.log()], [], "servers that have met an old certificate")


@check
def a_forwarded_write_outlasts_a_reload_unless_the_leader_is_revoked(workspace):
    cluster = Cluster(workspace)
    leader = cluster.leader()
    follower = next(node for node in cluster.nodes if node is not leader)
    client = Client(follower)

    def held(value):
        for node in cluster.nodes:
            node.disk["delay"] = 0 if node is leader else FOREVER
        call = threads.submit(client.produce, "default", value)
        within(15, lambda: any(value in path.read_bytes() for path in leader.data.glob("logs/*/*.store")), "the leader has it")
        return call
    with concurrent.futures.ThreadPoolExecutor() as threads:
        call = held(b"before a reload")
        reload(follower)
        reload(leader)
        cluster.set_syncs(0)
        equal(call.result().offset, 0)
        call = held(b"before a revocation")
        reload(follower)  # The write stays on an old connection.
        cluster.revoke(serial(leader))
        follower.signal(signal.SIGHUP)  # This reload does not end: its disk hangs, and is to store the list.
        equal(stubs.failure(call.result).info.reason, "OUTCOME_UNKNOWN")


@check
def a_rolling_restart_fails_no_write(workspace):
    cluster = Cluster(workspace)
    first, second, third = cluster.nodes
    with Load(cluster) as load:
        for leader, node in [(first, first), (first, second), (third, third)] * checks.scaled(1, 4):
            cluster.lead(leader)
            load.go_on()
            with load.leaving(node):
                equal(node.terminate(), 0, "exit code")
            with load.paced():
                node.start()
                cluster.client("cluster", "health", "--wait", "--servers-only")
            load.begin(node)


@check
def adding_promoting_and_removing_servers_fails_no_write(workspace):
    cluster = Cluster(workspace)
    first, second, third = cluster.nodes
    with Load(cluster) as load:
        cluster.lead(first)
        with load.paced():
            new = cluster.another().start()
        load.begin(new)
        cluster.client("cluster", "add", new.id, new.address)
        load.go_on()
        for node in (second, first):  # a follower, then the leader
            equal(cluster.leader().id, first.id, "leader")
            with load.leaving(node):
                cluster.client("cluster", "remove", node.id, "--yes")
            equal(node.terminate(), 0, "exit code")
            load.go_on()
        equal({server.id: server.role for server in clusters.servers_of(third).servers},
              dict.fromkeys((third.id, new.id), pb.SERVER_ROLE_VOTER), "members")


if __name__ == "__main__":
    checks.give_up_after(400)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
