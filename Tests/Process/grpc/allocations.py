"""Counts a server's allocations for a write, for a unary call and for a pipelined record.

Requests arrive in one TLS record, so that they share a write. The difference of two such loads leaves what one request costs.
Timers and turns that run out of time add allocations. So the server's clock is slowed, and the lowest of several counts is used.

Unoptimized code also allocates for generic loops and closures. It has limits of its own.
`make bench ONLY=stalls` runs this with the optimized server. When a change saves allocations, lower the limits.
"""

# ci:
# bench:

import pathlib
import sys
import time

from harness import checks, clusters, servers
from harness.clients import rawgrpc
from harness.clients.stubs import log_pb2 as pb
from harness.storage import faults

check = checks.Checks()
# Optimized, unoptimized.
LIMITS = {"a write": (36, 165), "a unary call": (3.3, 9.9), "a pipelined record": (0.5, 1.6)}
REQUEST = rawgrpc.message(pb.ProduceRequest(record=pb.Record(value=bytes(128))).SerializeToString())
FEW, MANY, ROUNDS = 20, 84, 20


class Counted:
    """A server whose allocations are counted, and a connection to it."""

    def __init__(self, workspace):
        library = faults.compile_library(workspace.path, servers.REPOSITORY / "Tests/Support/Probes/allocations.c")
        self.file = workspace.path / "allocations"
        self.file.write_bytes(bytes(24))
        server = workspace.server(*clusters.CALM)
        server.wrapper = ["env", f"LD_PRELOAD={library}", f"ALLOCATIONS_FILE={self.file}"]
        self.connection = rawgrpc.Connection(server.start().address, workspace.certificate("root"))
        unary(self.connection, 1)
        with self.file.open("r+b") as file:
            file.seek(8)
            file.write((time.monotonic_ns() + 10**9).to_bytes(8, sys.byteorder))
        time.sleep(1)
        self.is_optimized = pathlib.Path(servers.program("distlogd")).parent.name != "debug"

    def total(self):
        self.connection.settle()
        return int.from_bytes(self.file.read_bytes()[:8], sys.byteorder)

    def lowest(self, load, requests):
        counts = []
        for _ in range(ROUNDS):
            before = self.total()
            load(self.connection, requests)
            counts.append(self.total() - before)
        checks.true(min(counts) > 0, "no allocation was counted: the server does not use the preloaded malloc")
        return min(counts)

    def for_each(self, load):
        return (self.lowest(load, MANY) - self.lowest(load, FEW)) / (MANY - FEW)

    def judge(self, what, found):
        limit = LIMITS[what][0 if self.is_optimized else 1]
        print(f"allocations for {what}: {found:.2f}")
        checks.true(found <= limit, f"{what} takes {found:.2f} allocations; the limit is {limit}")


def unary(connection, requests):
    calls = [connection.headers("/log.v1.Log/Produce") for _ in range(requests)]
    connection.write(b"".join(head + rawgrpc.frame(rawgrpc.DATA, 1, stream, REQUEST) for stream, head in calls))
    for stream, _ in calls:
        checks.equal(connection.reply(stream).status, 0, "the status")


def pipelined(connection, requests):
    stream, head = connection.headers("/log.v1.Log/ProduceStream")
    connection.write(head + rawgrpc.frame(rawgrpc.DATA, 1, stream, REQUEST * requests))
    reply = connection.reply(stream)
    checks.equal((reply.status, len(reply.messages)), (0, requests), "the status and the number of responses")


@check
def a_write_for_one_call(server):
    server.judge("a write", server.lowest(unary, 1))


@check
def each_further_unary_call(server):
    server.judge("a unary call", server.for_each(unary))


@check
def each_further_pipelined_record(server):
    server.judge("a pipelined record", server.for_each(pipelined))


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        sys.exit(check.run(Counted(workspace), only=sys.argv[1:]))
