"""Measures what many idle streams cost: clients that watch the servers, and consumers at the end of the log.

    measure_waiting.py [--connections N] [--each N] [--seconds S] [--most-kib K] [--most-cpu PERCENT]

Each connection gets `--each` calls of WatchServers and as many of ConsumeStream. Then the server's memory and CPU time are
measured, and a record must reach every consumer.
"""

# ci: --connections 20 --seconds 1 => waiting_clients_are_cheap
# bench: => waiting_clients_are_cheap

import argparse
import sys
import time

from harness import checks, servers
from harness.clients.rawgrpc import Connection
from harness.clients.stubs import log_pb2
from harness.measuring import figures

CONSUME = log_pb2.ConsumeRequest(start=log_pb2.START_NEXT, max_records=100).SerializeToString()
WATCH = log_pb2.WatchServersRequest().SerializeToString()


def wait_for(connections, is_done, seconds):
    """Reads from all connections until each is done."""
    left, end = list(connections), time.monotonic() + seconds
    while left:
        checks.true(time.monotonic() < end, f"{len(left)} connections still lack responses")
        for connection in left:
            connection.read(0.001)
        left = [connection for connection in left if not is_done(connection)]


def measure(workspace, options):
    server = workspace.server().start()
    credentials = workspace.certificate("root")
    connections = [Connection(server.address, credentials) for _ in range(options.connections)]
    # The memory of the connections themselves is not that of the streams.
    warm = Connection(server.address, credentials)
    checks.equal(warm.reply(warm.start("/log.v1.Log/GetServers", b"")).status, 0, "status")
    time.sleep(1)  # lets the allocator settle
    before = server.resident_bytes()
    consumers, watchers = {}, {}
    for connection in connections:
        consumers[connection] = [
            connection.start("/log.v1.Log/ConsumeStream", CONSUME) for _ in range(options.each)]
        watchers[connection] = [
            connection.start("/log.v1.Cluster/WatchServers", WATCH) for _ in range(options.each)]

    def has(streams):
        return lambda connection: all(connection.replies[stream].messages for stream in streams[connection])

    wait_for(connections, has(watchers), 60)
    time.sleep(1)
    count = 2 * options.each * options.connections
    kib = (server.resident_bytes() - before) / count / 1024
    percent = 100 * server.check_idle(options.seconds, options.most_cpu / 100)
    record = log_pb2.ProduceRequest(record=log_pb2.Record(value=b"new")).SerializeToString()
    checks.equal(warm.reply(warm.start("/log.v1.Log/Produce", record)).status, 0, "status")
    wait_for(connections, has(consumers), 60)
    figures.table([
        ("idle streams", count, f"on {options.connections} connections"),
        ("memory of the server", kib, "KiB each"),
        ("CPU of the server when idle", percent, "% of a core"),
    ])
    checks.true(kib < options.most_kib, f"an idle stream takes {kib:.1f} KiB")
    print("ok waiting_clients_are_cheap")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--connections", type=int, default=80)
    parser.add_argument("--each", type=int, default=125)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--most-kib", type=float, default=8)
    parser.add_argument("--most-cpu", type=float, default=2, help="percent of a core, with DISTLOG_STRICT=1")
    options = parser.parse_args()
    checks.give_up_after(240 + options.seconds)
    with servers.Workspace() as workspace:
        measure(workspace, options)
    return 0


if __name__ == "__main__":
    sys.exit(main())
