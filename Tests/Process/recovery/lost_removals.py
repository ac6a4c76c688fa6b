"""A server has packs without compacted records, and an operator gives up the entries that have removed them."""

import random
import re
import shutil
import sys

from harness import checks, clusters, servers
from harness.checks import HANG, equal, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.storage.folderdamage import tear
from harness.storage.offlinetools import distlogd
from harness.storage.packedlogs import FLAGS, MIB
from harness.storage.packfiles import alarms, await_cleaning, files

check = checks.Checks()
# The server with the holes knows of the removals in the first log, that the second is compacted, and neither of the third.
LOGS = {"known": {"compact": pb.TOGGLE_ON, "compact_after_ms": -1}, "waiting": {"compact": pb.TOGGLE_ON}, "plain": {}}


def await_compacted(node, names):
    client = Client(node)
    for name in names:
        within(HANG, lambda name=name: client.describe(name).removed_records == 3, f"{node.data.name} has compacted {name}")
        equal((client.offsets(name), client.read(name)), ((0, 7), [b"a", b"c", b"b", b"d"]), name)


def with_holes(workspace):
    cluster = clusters.Cluster(workspace, flags=FLAGS).start()
    leader = cluster.leader(60)
    holed, other = (node for node in cluster.nodes if node is not leader)
    client = Client(leader)
    for name, config in LOGS.items():
        client.create(name, **config)
        for keys in b"a b c", b"b d", b"b d":
            client.log.Produce(pb.ProduceRequest(log=name, records=[pb.Record(key=k, value=k) for k in keys.split()]), timeout=30)
    client.create("busy", retention_records=1)
    for seed in range(20):
        client.produce("busy", random.Random(seed).randbytes(MIB // 4))
    await_cleaning(cluster.nodes)
    for node in holed, other:
        await_compacted(node, ["known"])
    holed.kill()
    other.kill()
    earlier = shutil.copytree(other.data, workspace.path / "earlier")
    other.start()
    cluster.leader(60)
    for name in "waiting", "plain":
        cluster.client("log", "set", name, "--compact", "on", "--compact-after", "0s", "--yes", "--timeout", "50s")
    await_compacted(leader, LOGS)
    equal([other.terminate(), leader.terminate()], [0, 0])
    shutil.rmtree(other.data)
    earlier.rename(other.data)
    for path in files(holed, "*.pack"):
        path.unlink()
    leader.flags = holed.flags = [*FLAGS[:2], "--raft-election-timeout", "1h"]
    cluster.start([leader, holed])
    within(HANG, lambda: files(holed, "*.pack") and "INCOMPLETE" not in alarms(holed), "the packs are fetched")
    leader.kill()
    holed.kill()
    return cluster, holed, other


@check
def recover_and_accept_loss_repeat_removals_and_keep_the_older_records(workspace):
    cluster, holed, other = with_holes(workspace)
    alone = workspace.server(data="alone")
    shutil.copytree(holed.data, alone.data)
    cluster_id = distlogd("recover", alone.data, code=10).split()[1]
    plan = distlogd("recover", alone.data, "--confirm", cluster_id)
    equal(re.findall(r"deleted  (\w+): (\w+) records", plan), [("waiting", "3"), ("plain", "3")])
    await_compacted(alone.start(), LOGS)

    tear(holed)
    distlogd("accept-loss", holed.data, "--confirm", cluster_id)
    holed.flags = FLAGS
    cluster.start([holed, other]).leader(60)
    for node in holed, other:
        await_compacted(node, LOGS)
    within(HANG, lambda: not files(holed, "missed-deletions"), "the server has finished")


if __name__ == "__main__":
    checks.give_up_after(900)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
