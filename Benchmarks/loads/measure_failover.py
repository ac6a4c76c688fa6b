"""Measures how long nothing is acknowledged after the leader was killed, stopped with SIGSTOP, or cut off. Prints the median.

    measure_failover.py [--turns N] [--stops N] [--cuts N]

One idempotent producer (`distlog-client produce --ack-output offsets`) writes single records at a constant rate. The
leader fails, and comes back before the next turn. A cut loses all its packets, to servers and to the client; it needs network
namespaces.
"""

# no test: a benchmark

import argparse
import signal
import statistics
import sys

from harness import checks, clusters, servers
from harness.links import network
from harness.measuring.outages import Stream, turn


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--turns", type=int, default=20, help="how often to kill the leader")
    options.add_argument("--stops", type=int, default=20, help="how often to stop it")
    options.add_argument("--cuts", type=int, default=0, help="how often to cut it off")
    options = options.parse_args()
    checks.give_up_after(120 + 20 * (options.turns + options.stops + options.cuts))
    if options.cuts and not network.inside_own_network():
        return "--cuts needs network namespaces: unshare and ip, as root or in a user namespace"
    faults = [
        ("killed (-9)", options.turns, clusters.Node.kill, clusters.Node.start),
        ("stopped (SIGSTOP)", options.stops, clusters.Node.freeze, lambda node: node.signal(signal.SIGCONT)),
        ("cut off", options.cuts, lambda node: node.place.unplug(), lambda node: node.place.plug_in())]
    with servers.Workspace() as workspace:
        places = [network.Place(number) for number in (1, 2, 3) if options.cuts]
        cluster = clusters.Cluster(workspace, places=places).start()
        stream = Stream(cluster)
        for name, turns, fail, recover in faults:
            if not turns:
                continue
            gaps = sorted(turn(cluster, stream, fail, recover) for _ in range(turns))
            print(f"leader {name}: gap median {statistics.median(gaps):.3f} s, min {gaps[0]:.3f}, max {gaps[-1]:.3f}, "
                  f"{turns} turns", flush=True)
        stream.finish()


if __name__ == "__main__":
    sys.exit(main())
