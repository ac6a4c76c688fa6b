"""How long another writer waits while seven produce requests of nearly 4 MiB end together. Use a release build.

    measure_turns.py [rounds]

Exits with 1 if the leader has changed.
"""

# no test: a benchmark

import concurrent.futures
import sys
import time

import grpc

from harness import clusters, servers
from harness.clients import costly, logclient, rawgrpc, streams


def write_during(work, writer):
    """Returns the longest write in seconds, the terms and errors that the writer saw, and the result of `work`."""
    longest, seen = 0, {writer.produce("", b"x").term}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        result = pool.submit(work)
        while not result.done():
            began = time.monotonic()
            try:
                seen.add(writer.produce("", b"x").term)
            except grpc.RpcError as error:
                seen.add(error.code().name)
            longest = max(longest, time.monotonic() - began)
    return longest, seen, result.result()


def over_grpc(leader, headers, name):
    with rawgrpc.Connection(leader.address, leader.cluster.root, timeout=300) as connection:
        calls, rest = costly.send_all_but_the_end(connection, [costly.request(9_900, headers, name)] * 7)

        def end():
            connection.write(rest)
            return [connection.reply(call).status for call in calls]
        return write_during(end, logclient.Client(leader))


def over_http(leader):
    stream, body = streams.Stream(leader, streams.JSON).having(), str([10**13] * 250_000).encode()
    with concurrent.futures.ThreadPoolExecutor(7) as pool:
        return write_during(lambda: list(pool.map(lambda _: stream.post(body, None).status, range(7))), logclient.Client(leader))


SHAPES = {
    "9,900 records with 190 empty headers": lambda leader: over_grpc(leader, 190, ""),
    "9,900 records with 64 valid headers": lambda leader: over_grpc(leader, 64, "a"),
    "250,000 JSON elements over HTTP": over_http,
}


def main(rounds="3"):
    terms = set()
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=["--node-event-loops", "1", "--listen-http", "127.0.0.1:0"]).start()
        for name, shape in SHAPES.items():
            for _ in range(int(rounds)):
                longest, seen, statuses = shape(cluster.leader())
                terms |= seen
                print(f"{name}: longest other write {longest * 1e3:.0f} ms, terms {seen}, statuses {statuses}", flush=True)
    return int(len(terms) > 1)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
