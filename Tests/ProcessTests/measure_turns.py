"""How long another writer waits while seven produce requests of nearly 4 MiB end together. Use a release build.

    measure_turns.py [rounds]

Exits with 1 if the leader has changed.
"""

import concurrent.futures
import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "Python"))

import grpc

import clusters
import costly
import logclient
import rawgrpc
import servers

SHAPES = {"190 empty headers": (9_900, 190, ""), "64 valid headers": (9_900, 64, "abc")}


def one_round(cluster, request):
    """Returns the longest write in seconds, the terms and errors that the writer saw, and the statuses of the seven."""
    leader = cluster.leader()
    writer = logclient.Client(leader)
    longest, seen = 0, {writer.produce("", b"x").term}
    with rawgrpc.Connection(leader.address, cluster.root, timeout=300) as connection:
        streams, rest = costly.send_all_but_the_end(connection, [request] * 7)
        connection.write(rest)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            statuses = pool.submit(lambda: [connection.reply(stream).status for stream in streams])
            while not statuses.done():
                began = time.monotonic()
                try:
                    seen.add(writer.produce("", b"x").term)
                except grpc.RpcError as error:
                    seen.add(error.code().name)
                longest = max(longest, time.monotonic() - began)
    return longest, seen, statuses.result()


def main(rounds="3"):
    terms = set()
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=["--node-event-loops", "1"]).start()
        for name, shape in SHAPES.items():
            for _ in range(int(rounds)):
                longest, seen, statuses = one_round(cluster, costly.request(*shape))
                terms |= seen
                print(f"{name}: longest other write {longest * 1e3:.0f} ms, terms {seen}, statuses {statuses}", flush=True)
    return int(len(terms) > 1)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
