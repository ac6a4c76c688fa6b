"""The servers' own retention: the longest of all members applies, and compacted logs inherit none."""

import itertools
import json
import sys

from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc

check = checks.Checks()
SHORT_MS, LONG_MS = 500, 3_600_000
witnesses = itertools.count()


def await_age(cluster, milliseconds):
    for node in cluster.up():
        within(HANG, lambda node=node: Client(node).describe("orders").config.retention_ms == milliseconds, f"{node.id} shows it")


def await_short_retention(client):
    """Returns when the leader has deleted a record that is older than the short retention, and younger than all others."""
    client.create(name := f"witness-{next(witnesses)}", retention_ms=SHORT_MS)
    client.produce(name, b"x")
    within(HANG, lambda: client.offsets(name) == (1, 1), "the witness expires")


@check
def the_longest_applies_also_after_a_restart_without_its_server(cluster):
    client = Client(cluster.lead(cluster.nodes[0]).leader())
    client.create("orders")
    client.create("prices", compact=pb.TOGGLE_ON)
    for log in "orders", "prices":
        client.log.Produce(pb.ProduceRequest(log=log, records=[pb.Record(key=b"tea", value=b"3")]), timeout=HANG)
    await_age(cluster, LONG_MS)
    await_short_retention(client)
    equal(client.offsets("orders"), (0, 1))

    for node in cluster.nodes:
        node.kill()
    client = Client(cluster.start(cluster.nodes[:2]).await_followers().leader())
    await_age(cluster, LONG_MS)
    await_short_retention(client)
    equal(client.offsets("orders"), (0, 1))
    equal(json.loads(cluster.client("-o", "json", "log", "set", "prices", "--compact", "off", "--dry-run"))["removedRecords"], 0)
    alarms = rpc.ClusterStub(client.channel).GetStatus(pb.GetStatusRequest(), timeout=HANG).alarms
    true(any(each.kind == "RETENTION_DIFFERS" and "node3" in each.message for each in alarms), f"{alarms}")


@check
def the_retention_of_a_removed_server_ends_and_a_compacted_log_keeps_its_keys(cluster):
    cluster.client("cluster", "remove", "node3", "--yes")
    await_age(cluster, SHORT_MS)
    client = Client(cluster.leader())
    within(HANG, lambda: client.offsets("orders") == (1, 1), "the record expires")
    await_short_retention(client)
    equal((client.read("prices"), client.describe("prices").config.retention_ms), ([b"3"], -1))
    cluster.client("log", "set", "prices", "--compact", "off", text=b"", code=64, says="permanently remove records")


@check
def retaining_on_full_disks_is_one_of_the_settings(cluster):
    """GroupSpaceTests shows what it does. This shows that the flag arrives there."""
    def differs():
        alarms = rpc.ClusterStub(Client(cluster.leader()).channel).GetStatus(pb.GetStatusRequest(), timeout=HANG).alarms
        return any(each.kind == "RETENTION_DIFFERS" for each in alarms)
    within(HANG, lambda: not differs(), "the two members agree")
    second = cluster.nodes[1]
    second.terminate()
    second.flags = [*second.flags, "--logs-retain-when-full", "on"]
    cluster.start([second]).await_followers()
    within(HANG, differs, "the leader notices the setting")


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=clusters.CALM)
        for node, age in zip(cluster.nodes, (SHORT_MS, SHORT_MS, LONG_MS), strict=True):
            node.flags = [*node.flags, "--logs-retention-age", f"{age}ms"]
        return check.run(cluster.start())


if __name__ == "__main__":
    sys.exit(main())
