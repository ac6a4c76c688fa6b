"""A slow leader stays while its followers cannot reach each other. Needs network namespaces; prints NOT TRIED without them."""

import sys

from harness import checks, clusters, servers
from harness.checks import HANG, true, within
from harness.clients.history import History
from harness.links import network
from harness.storage import faults

check = checks.Checks()
HANDS_OVER = "much slower than a majority"


@check
def a_slow_leader_hands_over_only_to_a_server_that_can_do_without_it(workspace):
    places = [network.Place(number) for number in (1, 2, 3)]
    cluster = clusters.Cluster(workspace, flags=["--raft-election-timeout", "1500ms"], places=places)
    disks = {node: faults.Faults(workspace, node) for node in cluster.nodes}
    slow = cluster.start().await_followers().leader()
    one, other = (node.place for node in cluster.nodes if node is not slow)
    producer = clusters.Producer(cluster, "p", History())
    producer.produce()
    one.cut_off_from(other)
    other.cut_off_from(one)
    disks[slow]["delay"] = 300_000_000
    # The alarm takes three times as long as a hand-over.
    alarm = f"the disk of {slow.id} is slow"
    within(HANG, lambda: producer.produce() and alarm in slow.log() or HANDS_OVER in slow.log(), "the alarm")
    true(HANDS_OVER not in slow.log(), "the leader stays")
    one.heal()
    other.heal()
    within(HANG, lambda: producer.produce() and HANDS_OVER in slow.log(), "it hands over once they reach each other")


if __name__ == "__main__":
    if not network.inside_own_network():
        print("NOT TRIED: this needs network namespaces")
        sys.exit(0)
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace))
