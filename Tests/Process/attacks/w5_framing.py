"""gRPC messages with wrong framing, and valid ones split at every byte. Tests/Process/interop/raw_frames.py has further cases.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: w5_framing.py [--strict] [NAME...]
"""

import sys

from harness import checks
from harness.checks import equal, true
from harness.clients.rawgrpc import message
from harness.clients.stubs import log_pb2
from harness.security import attack
from harness.security.attack import DATA, END_STREAM, MIB, PRODUCE, PRODUCE_STREAM, frame, u32

check = checks.Checks()
GOOD = b"\0" + u32(11) + log_pb2.ProduceRequest(record=log_pb2.Record(value=b"framing")).SerializeToString()


def check_statuses(target, cases, path):
    """Sends the bytes of each case as a whole request, and checks the status."""
    wrong = []
    with target.peer() as peer:
        for number, (name, (octets, expected)) in enumerate(cases.items()):
            stream = 1 + 2 * number
            peer.send(peer.open(stream, path) + b"".join(
                frame(DATA, 0, stream, octets[at:at + 16384]) for at in range(0, len(octets), 16384))
                + frame(DATA, END_STREAM, stream, b""))
            peer.until(lambda: "grpc-status" in peer.answers.get(stream, {}))
            found = peer.answers.get(stream, {}).get("grpc-status")
            if found not in expected.split("|"):
                wrong.append(f"{name}: {found}, not {expected}")
    true(not wrong, "; ".join(wrong))
    target.fresh_call()


@check
def every_message_flag_except_0_is_refused(target):
    # Flag 1 means compressed, which is INTERNAL without grpc-encoding. The others are reserved.
    check_statuses(target, {f"flag {flag}": (bytes([flag]) + GOOD[1:], "13") for flag in range(1, 256)}, PRODUCE)


@check
def every_truncated_message_is_refused(target):
    equal(len(GOOD), 5 + int.from_bytes(GOOD[1:5], "big"), "length of the good message")
    cases = {f"{length} bytes": (GOOD[:length], "13") for length in range(len(GOOD))}
    check_statuses(target, cases, PRODUCE)
    check_statuses(target, {name: case for name, case in cases.items() if name != "0 bytes"}, PRODUCE_STREAM)
    check_statuses(target, {"all of it": (GOOD, "0"), "none on a stream": (b"", "13")}, PRODUCE)


@check
def extra_bytes_after_a_unary_message_are_refused(target):
    cases = {f"{len(more)} bytes more": (GOOD + more, "13") for more in (b"\0", b"\0" * 4, b"\0" * 5, b"\xff" * 9, GOOD)}
    check_statuses(target, cases, PRODUCE)


@check
def a_unary_request_with_a_second_message_has_no_effect(target):
    """All these methods add entries to the log. A rejected request must not add any."""
    def last_index(connection):
        reply = connection.reply(connection.start("/log.v1.Cluster/GetStatus", b""))
        return log_pb2.StatusResponse.FromString(reply.messages[0]).last_index

    requests = {
        PRODUCE: log_pb2.ProduceRequest(record=log_pb2.Record(value=b"twice")), "/log.v1.Producers/InitProducer": None,
        "/log.v1.Logs/UpdateLog": log_pb2.UpdateLogRequest(name="default", config=log_pb2.LogConfig(retention_bytes=1 << 40)),
        "/log.v1.Logs/TruncateLog": log_pb2.TruncateLogRequest(name="default", before_offset=1)}
    with target.connect() as connection:
        equal(connection.reply(connection.start(PRODUCE, GOOD[5:])).status, 0, "status of a good request")
        known = last_index(connection)
        for path, request in requests.items():
            whole = message(request.SerializeToString() if request else b"")
            for pieces in ([whole + whole], [whole, whole], [whole, b"\0"], [whole, b"", whole]):
                stream = connection.open(path)
                for piece in pieces:
                    connection.data(stream, piece)
                    connection.settle()  # so that the server processes this part by itself
                connection.data(stream, b"", end=True)
                equal(connection.reply(stream).status, 13, f"status of {path}")
        equal(last_index(connection), known, "the log's last entry")
        for path, request in requests.items():
            equal(connection.reply(connection.start(path, request.SerializeToString() if request else b"")).status, 0, path)
        equal(last_index(connection), known + len(requests), "the log's last entry after one request of each")


@check
def messages_over_the_limit_are_refused_before_they_are_buffered(target):
    before = target.server.resident_bytes()
    cases = {f"length {length}": (b"\0" + u32(length) + bytes(1000), "8") for length in (
        (4 << 20) + 1, (4 << 20) + 2, 1 << 24, 1 << 30, (1 << 31) - 1, 1 << 31, (1 << 32) - 1)}
    check_statuses(target, cases, PRODUCE)
    check_statuses(target, cases, PRODUCE_STREAM)
    target.check_recovered(before, 16 * MIB)


@check
def a_message_may_be_split_into_frames_of_any_size(target):
    cuts = 0
    with target.peer() as peer:
        for size in range(1, len(GOOD) + 1):
            stream = 1 + 2 * (size - 1)
            pieces = [GOOD[at:at + size] for at in range(0, len(GOOD), size)]
            octets = peer.open(stream, PRODUCE) + b"".join(frame(DATA, 0, stream, piece) for piece in pieces)
            peer.send(octets + frame(DATA, END_STREAM, stream, b""))
            peer.until(lambda: "grpc-status" in peer.answers.get(stream, {}))
            equal(peer.answers.get(stream, {}).get("grpc-status"), "0", f"status with pieces of {size}")
            cuts += len(pieces)
    attack.figure(f"{cuts} pieces")
    target.fresh_call()


if __name__ == "__main__":
    sys.exit(attack.run(check))
