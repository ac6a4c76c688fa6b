"""Measures how long nothing is acknowledged after the leader was killed, stopped with SIGSTOP, or cut off. Prints the median.

    measure_failover.py [--turns N] [--stops N] [--cuts N]

One idempotent producer (`distlog-client produce --ack-output offsets`) writes single records at a constant rate. The
leader fails, and comes back before the next turn. A cut loses all its packets, to servers and to the client; it needs network
namespaces.
"""

# no test: a benchmark

import argparse
import pathlib
import signal
import statistics
import subprocess
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "Python"))

import checks
import clusters
import network
import servers

RATE = 500  # records a second


class Stream:
    """A distlog-client that gets one record per line. Records the time of each acknowledgement."""

    def __init__(self, cluster):
        root = cluster.root
        self.process = subprocess.Popen(
            [servers.program("distlog-client"), "--servers", cluster.addresses(), "--ca", root.ca, "--cert", root.certificate,
             "--key", root.key, "--timeout", "30s", "produce", "--linger", "1ms", "--ack-output", "offsets"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0)
        self.times, self.offsets = [], []
        self.stop = threading.Event()
        self.threads = [threading.Thread(target=self._write), threading.Thread(target=self._read)]
        for thread in self.threads:
            thread.start()

    def _write(self):
        number = 0
        while not self.stop.is_set():
            self.process.stdin.write(b"%d\n" % number)
            number += 1
            time.sleep(1 / RATE)
        self.process.stdin.close()

    def _read(self):
        for line in self.process.stdout:
            self.times.append(time.monotonic())
            self.offsets.append(int(line))

    def longest_gap(self, since):
        times = [at for at in self.times if at >= since - 0.1]
        return max(after - before for before, after in zip(times, times[1:]))

    def finish(self):
        self.stop.set()
        for thread in self.threads:
            thread.join(60)
        code = self.process.wait(60)
        checks.equal(code, 0, f"exit code ({self.process.stderr.read()[-300:]})")
        checks.equal(len(set(self.offsets)), len(self.offsets), "different offsets")


def turn(cluster, stream, fail, recover):
    leader = cluster.leader()
    before = len(stream.times)
    checks.within(10, lambda: len(stream.times) > before + 100, "records are acknowledged")
    began = time.monotonic()
    fail(leader)
    others = [node for node in cluster.nodes if node is not leader]
    cluster.leader(among=others)
    count = len(stream.times)
    checks.within(20, lambda: len(stream.times) > count + 50, "records are acknowledged again")
    gap = stream.longest_gap(began)
    recover(leader)
    time.sleep(1)
    return gap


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
