"""Clients that read without a break do not delay writes.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: s13_busy_readers.py [--strict] [--long] [NAME...]
"""

# bench:

import sys
import time

from harness import checks
from harness.checks import equal
from harness.clients.stubs import log_pb2
from harness.security import attack
from harness.security.attack import CONSUME, CONSUME_STREAM, PRODUCE
from harness.security.busyreaders import READERS, Readers, produce_times

check = checks.Checks()


@check
def busy_readers_do_not_delay_writes(target):
    batch = log_pb2.ProduceRequest(records=[log_pb2.Record(value=bytes(1000))] * 1000).SerializeToString()
    with target.connect(timeout=60) as connection:
        for _ in range(16):
            equal(connection.reply(connection.start(PRODUCE, batch)).status, 0, "status")
    alone, _ = produce_times(target)
    for path, size, fields in [(CONSUME_STREAM, 16_000_000, {"stop": log_pb2.STOP_END}), (CONSUME, 1_000_000, {"max_bytes": 1 << 20})]:
        with Readers(target, path, size, **fields) as readers:
            before, begun = readers.total(), time.monotonic()
            median, slowest = produce_times(target)
            rate = (readers.total() - before) / (time.monotonic() - begun)
            # The readers never pause, so the writes have had turns between theirs.
            after = [octets.value for octets in readers.octets]
            checks.within(30, lambda: all(now.value > then for now, then in zip(readers.octets, after)), "every reader goes on")
        attack.figure(f"{path}: produce takes {median:.1f} ms, {slowest:.0f} at most, beside {READERS} readers of "
                      f"{rate / (1 << 20):.0f} MiB/s; {alone:.1f} alone")
        checks.in_time((1 << 20) / max(rate, 1), 1, "reading a MiB")
        checks.in_time(median / 1000, attack.FRESH_CALL_WITHIN, "the median write")


if __name__ == "__main__":
    sys.exit(attack.run(check))
