"""Measures how much longer a Produce call takes at a server that does not lead, with one caller.

    measure_forwarding.py [--turns N]
"""

# no test: a benchmark

import argparse
import contextlib
import random
import statistics
import sys
import time

from harness import checks, clusters, servers
from harness.clients import stubs
from harness.clients.stubs import log_pb2, log_pb2_grpc

CALLS = 60  # in one turn, at each server


def median(log):
    """The median time of a call, in milliseconds."""
    times = []
    for _ in range(CALLS):
        began = time.perf_counter()
        log.Produce(log_pb2.ProduceRequest(record=log_pb2.Record(value=bytes(128))), timeout=clusters.LONG)
        times.append(1000 * (time.perf_counter() - began))
    return statistics.median(times)


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--turns", type=int, default=40)
    options = options.parse_args()
    checks.give_up_after(120 + 5 * options.turns)
    with servers.Workspace() as workspace, contextlib.ExitStack() as open_channels:
        cluster = clusters.Cluster(workspace).start()
        leader = cluster.leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        logs = {node: log_pb2_grpc.LogStub(open_channels.enter_context(stubs.channel(node.address, cluster.root)))
                for node in (leader, follower)}
        for log in logs.values():
            median(log)
        direct, more = [], []
        for _ in range(options.turns):
            found = {node: median(logs[node]) for node in random.sample(list(logs), 2)}
            direct.append(found[leader])
            more.append(found[follower] - found[leader])
        low, middle, high = statistics.quantiles(more)
        print(f"at the leader {statistics.median(direct):.2f} ms, at a follower {middle:.2f} ms more "
              f"(quartiles {low:.2f} and {high:.2f}), {options.turns} turns")


if __name__ == "__main__":
    sys.exit(main())
