"""A server with a log whose first records were removed.

    truncated_log.py DATA START END

DATA is a data folder whose log has the records START to END - 1. The value of each record is its offset.
Prints `ok <name>` or `FAIL <name>: <why>` for each check.
"""

# no test: LibraryFolderTests prepares its folder and runs it

import pathlib
import sys

import grpc

from harness import checks, servers
from harness.checks import equal
from harness.clients import contract
from harness.clients.stubs import expect, log_pb2

Code = grpc.StatusCode
check = checks.Checks()


@check
def reads_of_removed_records_are_out_of_range(c, start, end):
    for offset in (0, start - 1):
        expected = {"offset": offset, "start": start}
        expect(lambda o=offset: c.root.consume(offset=o), Code.OUT_OF_RANGE, "OFFSET_TRUNCATED", expected)
        expect(lambda o=offset: list(c.root.stream(offset=o)), Code.OUT_OF_RANGE, "OFFSET_TRUNCATED", expected)
    expect(lambda: c.root.consume(offset=end), Code.OUT_OF_RANGE, "OFFSET_OUT_OF_RANGE",
           {"offset": end, "start": start, "end": end})


@check
def the_remaining_records_are_served(c, start, end):
    found = c.root.values(start=log_pb2.START_EARLIEST, stop=log_pb2.STOP_END, max_records=100)
    equal(found, [b"%d" % offset for offset in range(start, end)])
    equal(c.root.consume(offset=start).start_offset, start, "start_offset")
    info = c.root.logs.DescribeLog(log_pb2.DescribeLogRequest(), timeout=contract.LONG)
    equal((info.start_offset, info.end_offset), (start, end))


@check
def on_truncated_earliest_continues_and_counts_the_lost_records(c, start, end):
    first = c.root.consume(offset=1, on_truncated=log_pb2.ON_TRUNCATED_EARLIEST)
    equal((first.record.offset, first.lost_records), (start, start - 1))
    stream = c.root.stream(offset=1, on_truncated=log_pb2.ON_TRUNCATED_EARLIEST)
    responses = [next(stream), next(stream)]
    equal([(one.record.offset, one.lost_records) for one in responses], [(start, start - 1), (start + 1, 0)])
    stream.cancel()


@check
def on_truncated_next_waits_for_new_records(c, start, end):
    stream = c.root.stream(offset=1, on_truncated=log_pb2.ON_TRUNCATED_NEXT, heartbeat_ms=20)
    # A client that resumes at this position must have learned of the loss.
    first = next(stream)
    equal((first.next_offset, first.lost_records), (end, end - 1), "position and loss")
    equal(c.root.produce(b"new").offset, end, "offset")
    response = next(message for message in stream if not message.heartbeat)
    equal((response.record.value, response.lost_records), (b"new", 0))
    stream.cancel()


def main():
    data, start, end = pathlib.Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])
    checks.give_up_after(60)
    with servers.Workspace() as workspace:
        server = workspace.server(data=data).start()
        code = check.run(contract.Context(server, workspace), start, end)
        checks.equal(server.terminate(), 0, "exit code")
    return code


if __name__ == "__main__":
    sys.exit(main())
