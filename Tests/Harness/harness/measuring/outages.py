"""Measures the time without an acknowledgement when a leader is lost."""

import subprocess
import threading
import time

from harness import checks, servers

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
        return max(after - before for before, after in zip(times, times[1:], strict=False))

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
