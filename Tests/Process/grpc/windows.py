"""The flow-control window of a produce stream grows with its load, and keeps to the memory limit.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: windows.py [NAME...]
"""

import sys

from harness import checks, servers, testclock
from harness.checks import equal, true
from harness.clients import rawgrpc
from harness.clients.stubs import log_pb2
from harness.links import slowlink

INITIAL, BUDGET = 256 << 10, 2 << 20
REQUEST = rawgrpc.message(log_pb2.ProduceRequest(records=[log_pb2.Record(value=bytes(60_000))]).SerializeToString())
check = checks.Checks()


class Producer(rawgrpc.Connection):
    """One stream from far away."""

    def __init__(self, server: servers.Server) -> None:
        super().__init__(slowlink.SlowLink(server, round_trip=0.2).address, server.workspace.certificate("root"))
        self.settle()
        self.stream, self.sent = self.open("/log.v1.Log/ProduceStream"), 0

    def fill(self) -> int:
        """Uses up the window. Returns what is open after all answers."""
        count = self.send_windows[self.stream] // len(REQUEST)
        self.data(self.stream, REQUEST * count)
        self.sent += count
        true(self.until(lambda: len(self.replies[self.stream].messages) == self.sent), "all requests are answered")
        self.settle()
        return self.send_windows[self.stream]


@check
@testclock.idle_time()
def a_far_producer_gets_a_larger_window_within_the_budget(server: servers.Server) -> None:
    with Producer(server) as producer:
        equal(producer.send_windows[producer.stream], INITIAL, "the first window")
        windows = [producer.fill() for _ in range(4)]
        true(1 << 20 < max(windows) <= INITIAL + BUDGET, f"the windows are {windows}")


@check
@testclock.idle_time()
def padding_is_returned_to_a_grown_window(server: servers.Server) -> None:
    with Producer(server) as producer:
        count, padded = producer.fill() // 256, 8
        producer.write(rawgrpc.frame(rawgrpc.DATA, padded, producer.stream, b"\xff" + bytes(255)) * count)
        producer.send_windows[producer.stream] -= 256 * count
        true(producer.until(lambda: producer.send_windows[producer.stream] >= len(REQUEST)), "the window opens again")
        true(producer.fill() <= INITIAL + BUDGET, "the window keeps to the budget")


def main() -> int:
    with servers.Workspace() as workspace:
        return check.run(workspace.server("--limits-memory-bytes", str(32 * BUDGET)).start(), only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
