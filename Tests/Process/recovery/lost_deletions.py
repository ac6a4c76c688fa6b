"""A server has packs without deleted records, and an operator gives up the entries that have deleted them.

    lost_deletions.py [CHECK ...]
"""

# ci:

import re
import shutil
import sys

from harness import checks, clusters, servers
from harness.checks import equal, within
from harness.clients.erasing import await_pending, erase
from harness.clients.logclient import Client, request
from harness.storage.folderdamage import tear
from harness.storage.offlinetools import distlogd
from harness.storage.packedlogs import FLAGS, MIB, noise
from harness.storage.packfiles import alarms, await_cleaning, files

check = checks.Checks()
NO_ELECTION = [*FLAGS[:2], "--raft-election-timeout", "1h"]
OFFSETS = {"short": (10, 15), "default": (10, 15), "empty": (10, 10), "whole": (0, 10)}


def with_holes(workspace):
    """Two stopped servers without the truncations to OFFSETS. The first lacks the offsets 5 to 9 of the truncated logs."""
    cluster = clusters.Cluster(workspace, flags=FLAGS).start()
    leader = cluster.leader(60)
    holed, other = (node for node in cluster.nodes if node is not leader)
    client = Client(leader)
    for name in "short", "empty", "whole":
        client.create(name)
    client.create("busy", retention_records=1)
    # The first pack is too large to be merged with the second.
    for size in 190_000, 30_000:
        for seed in range(5):
            client.produce_all(request("short", noise(size, seed)), *(request(name, b"x") for name in ("", "empty", "whole")))
        for _ in range(20):
            client.produce("busy", bytes(MIB // 4))
        await_cleaning(cluster.nodes)
    for _ in range(5):
        client.produce_all(request("short", b"x"), request("", b"x"))
    earlier = workspace.path / "earlier"
    for node in holed, other:
        equal(len(Client(node).read("short")), 15)
    holed.kill()
    other.kill()
    shutil.copytree(other.data, earlier)
    other.start()
    cluster.leader(60)  # It may be `other` now. Below, `leader` only has to know the truncations.
    for name, before in ("short", "12"), ("default", "12"), ("empty", "10"):
        cluster.client("log", "truncate", name, "--before", before, "--yes", "--timeout", "50s")
    cluster.client("produce", "after")
    client.read("short")
    equal(other.terminate(), 0)
    equal(leader.terminate(), 0)
    shutil.rmtree(other.data)
    earlier.rename(other.data)
    fetch_packs(cluster, holed, leader, kept=1)
    return cluster, holed, other


def fetch_packs(cluster, holed, source, kept):
    """Has a stopped server replace all but its first packs by those of another one, without getting any entry."""
    for path in files(holed, "*.pack")[kept:]:
        path.unlink()
    source.flags = holed.flags = NO_ELECTION
    cluster.start([source, holed])
    within(25, lambda: len(files(holed, "*.pack")) > kept and "INCOMPLETE" not in alarms(holed), "the pack is fetched")
    source.kill()
    holed.kill()


def expect_readable(node, names):
    client = Client(node)
    within(60, lambda: all(client.offsets(name) == OFFSETS[name] for name in names), f"{node.data.name} has no holes")
    for name in names:
        equal(len(client.read(name)), len(range(*OFFSETS[name])), f"records of {name}")


@check
def deletions_are_repeated_after_accept_loss_and_accept_damage(workspace):
    cluster, holed, other = with_holes(workspace)
    damaged = workspace.server(data="damaged")
    shutil.copytree(holed.data, damaged.data)
    cluster_id = distlogd("recover", holed.data, code=10).split()[1]

    tear(holed)
    distlogd("accept-loss", holed.data, "--confirm", cluster_id)
    # The server with the holes follows, so it cannot append the deletions itself.
    holed.flags = [*FLAGS[:2], "--raft-election-timeout", "5s"]
    cluster.start([holed, other]).leader(60)
    for node in holed, other:
        expect_readable(node, OFFSETS)
    within(30, lambda: not files(holed, "missed-deletions"), "the server has finished")

    # The records in the missing pack may be live, so the log "whole" keeps its start.
    files(damaged, "*.pack")[0].unlink()
    plan = distlogd("recover", damaged.data, "--confirm", cluster_id, "--accept-damage")
    equal(sorted(re.findall(r"deleted  (\w+): .* before offset (\d+)", plan)), [("empty", "10"), ("short", "10")])
    expect_readable(damaged.start(), ["short", "empty"])


@check
def a_recovery_serves_no_empty_records_in_place_of_swept_ones(workspace):
    cluster = clusters.Cluster(workspace, flags=FLAGS).start()
    leader = cluster.leader(60)
    holed, other = (node for node in cluster.nodes if node is not leader)
    client = Client(leader)
    values = [b"%d" % number for number in range(10)]
    client.produce("", *values)
    client.create("busy", retention_records=1)
    for _ in range(20):
        client.produce("busy", bytes(MIB // 4))
    await_cleaning(cluster.nodes)
    holed.kill()
    client.truncate("", 4)
    await_pending(client, erase(client, deleted=True, now=True, allow_incomplete=True).erasure, holed.id, "does not answer")
    for node in other, leader:
        equal(node.terminate(), 0)
    fetch_packs(cluster, holed, leader, kept=0)

    distlogd("recover", holed.data, "--confirm", distlogd("recover", holed.data, code=10).split()[1])
    holed.flags = FLAGS
    client = Client(holed.start())
    within(60, lambda: client.offsets("default") == (4, 10), "the truncation is repeated")
    equal(client.read("default"), values[4:])


if __name__ == "__main__":
    checks.give_up_after(900)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
