"""Sends bursts of 180,000 small writes to 90,000 logs in scattered order. The leader must stay in office.

    measure_bursts.py [--bursts N]
"""

# no test: a benchmark

import argparse
import time

from harness import checks, clusters, servers
from harness.clients import rawgrpc
from harness.clients.logclient import Client, request

LOGS, EACH = 90_000, 3000


def uploads(logs):
    messages = [rawgrpc.message(request(f"a{log}", b"").SerializeToString()) for log in logs]
    return [b"".join(messages[first:first + EACH]) for first in range(0, len(messages), EACH)]


def burst(leader, bodies):
    """Sends each body on a connection of its own. Returns the seconds until all are answered."""
    connections = [rawgrpc.Connection(leader.address, leader.workspace.certificate("root"), timeout=60) for _ in bodies]
    streams = [connection.open("/log.v1.Log/ProduceStream") for connection in connections]
    for connection in connections:
        connection.settle()
    began = time.monotonic()
    for connection, stream, body in zip(connections, streams, bodies):
        connection.data(stream, body, end=True)
    checks.equal({connection.reply(stream).status for connection, stream in zip(connections, streams)}, {0}, "statuses")
    return time.monotonic() - began


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--bursts", type=int, default=10)
    options = parser.parse_args()
    checks.give_up_after(60 + 30 * options.bursts)
    with servers.Workspace() as workspace:
        leader = clusters.Cluster(workspace, flags=["--logs-auto-create", "on"]).start().leader()
        term = Client(leader).produce("", b"").term
        print(f"{LOGS} logs created in {burst(leader, uploads(range(LOGS))):.1f} s")
        scattered = uploads(number * 7919 % LOGS for number in range(2 * LOGS))
        print("bursts, in seconds:", *(f"{burst(leader, scattered):.1f}" for _ in range(options.bursts)))
        checks.equal(Client(leader).produce("", b"").term, term, "the term")


if __name__ == "__main__":
    main()
