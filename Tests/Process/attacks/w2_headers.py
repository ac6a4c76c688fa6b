"""Header blocks that do not end, or that are very large when they are decompressed.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: w2_headers.py [--strict] [NAME...]
"""

# bench:

import sys

from harness import checks
from harness.checks import equal, true
from harness.clients import rawgrpc
from harness.security import attack
from harness.security.attack import CONTINUATION, END_HEADERS, END_STREAM, HEADERS, MIB, frame

RESOURCE_EXHAUSTED, ENHANCE_YOUR_CALM = "8", 11
CONNECTIONS = 20
check = checks.Checks()


def on_many(target, octets, check_peer):
    """Makes the same attack on many connections. While all of them are open, each may use 1 MiB of memory."""
    before = target.server.resident_bytes()
    peers = []
    try:
        for _ in range(CONNECTIONS):
            peer = target.peer()
            peers.append(peer)
            for piece in octets(peer):
                if not peer.send(piece):
                    break
            check_peer(peer)
        held = (target.server.resident_bytes() - before) / CONNECTIONS
    finally:
        for peer in peers:
            peer.socket.close()
    target.check_recovered(before)
    attack.figure(f"{held / 1024:.0f} KiB for each connection")
    true(held <= MIB, f"{held / 1024:.0f} KiB for each connection")


def check_flood(peer):
    true(peer.ended_as_flood(), f"not closed as a flood: {peer.outcome(1)}")


def check_error(peer):
    true(peer.until(lambda: peer.closed), "the connection stays open")
    true(peer.goaway in (None, 1, 9, ENHANCE_YOUR_CALM), f"code of GOAWAY is {peer.goaway}")


def check_refused(peer):
    """The call fails with RESOURCE_EXHAUSTED, and the next one on the same connection succeeds."""
    peer.settle()
    equal(peer.answers.get(1, {}).get("grpc-status"), RESOURCE_EXHAUSTED, f"status ({peer.outcome(1)})")
    peer.send(peer.open(3) + frame(0, END_STREAM, 3, rawgrpc.message(b"")))
    peer.settle()
    equal(peer.answers.get(3, {}).get("grpc-status"), "0", "status of the next call")


@check
def continuation_flood_of_empty_frames(target):
    on_many(target, lambda peer: [frame(HEADERS, 0, 1, b"\x83")] + [frame(CONTINUATION, 0, 1, b"") * 100] * 100, check_flood)


@check
def continuation_flood_of_full_frames(target):
    # Each frame has one field of 16 KB, which is not indexed.
    field = b"\x00\x01a\x7f" + b"\x81\x7e" + b"v" * 16254
    on_many(target, lambda peer: [frame(HEADERS, 0, 1, peer.request())] + [frame(CONTINUATION, 0, 1, field)] * 1000,
            check_error)


@check
def a_header_list_over_the_limit_is_refused(target):
    on_many(target, lambda peer: [call(peer, [(f"x-{n}", "v" * 1000) for n in range(20)])], check_refused)


@check
def a_header_field_over_the_limit_is_refused(target):
    on_many(target, lambda peer: [call(peer, [("x-big", "v" * 30_000)])], check_refused)


@check
def a_header_name_over_the_limit_is_refused(target):
    on_many(target, lambda peer: [call(peer, [("x" * 30_000, "v")])], check_refused)


@check
def too_many_tiny_header_fields_are_refused(target):
    # Each field counts as 32 bytes, plus its content.
    on_many(target, lambda peer: [call(peer, [("a", "")] * 600)], check_refused)


@check
def a_header_field_that_announces_gigabytes_ends_the_connection(target):
    on_many(target, lambda peer: [frame(HEADERS, 0, 1, peer.request() + b"\x00\x01a\x7f\x81\xff\xff\xff\x07" + b"v" * 9000)],
            check_error)


@check
def hpack_bomb(target):
    # Adds one field of 4 KB to the table, and refers to it with one byte each: 16 KB are decompressed to 48 MB.
    def bomb(peer):
        field = b"\x40\x01a\x7f\x80\x1e" + b"v" * 3967  # with incremental indexing
        return [frame(HEADERS, END_HEADERS | END_STREAM, 1, peer.request() + field + b"\xbe" * 12_000)]
    on_many(target, bomb, check_flood)


@check
def constant_changes_of_the_hpack_table_use_little_memory(target):
    # Each field replaces the whole table, in 60 calls on one connection.
    def churn(peer):
        for number in range(60):
            block = peer.plain_request() + b"".join(
                b"\x40\x01" + bytes([97 + n]) + b"\x7f\x80\x1e" + bytes([48 + number % 10]) * 3967 for n in range(3))
            stream = 1 + 2 * number
            yield frame(HEADERS, END_HEADERS, stream, block) + frame(0, END_STREAM, stream, rawgrpc.message(b""))

    def check_peer(peer):
        peer.settle()
        equal(peer.goaway, None, "GOAWAY")
        equal({peer.answers.get(1 + 2 * n, {}).get("grpc-status") for n in range(60)}, {"0"}, "statuses")
    on_many(target, churn, check_peer)


@check
def thousands_of_hpack_table_size_updates_use_little_memory(target):
    # 6,000 changes of the table size in one block. RFC 7541, section 4.2, has two at most, but nghttp2 accepts them.
    def updates(peer):
        return [frame(HEADERS, END_HEADERS, 1, b"\x20\x3f\xe1\x1f" * 3_000 + peer.request())
                + frame(0, END_STREAM, 1, rawgrpc.message(b""))]

    def check_peer(peer):
        peer.settle()
        true(peer.outcome(1) in ("grpc:0", "C:9"), f"outcome {peer.outcome(1)}")
    on_many(target, updates, check_peer)


@check
def unfinished_header_blocks_use_little_memory(target):
    # Each connection sends 15 KB of a header block, without its end.
    before = target.server.resident_bytes()
    peers = [target.peer() for _ in range(50)]
    for peer in peers:
        peer.send(frame(HEADERS, 0, 1, peer.request() + b"\x00\x01a\x7f\xe1\x73" + b"v" * 14_944))
    target.fresh_call()
    held = (target.server.resident_bytes() - before) / len(peers)
    attack.figure(f"{held / 1024:.0f} KiB for each connection")
    true(held <= MIB, f"{held / 1024:.0f} KiB for each connection")
    for peer in peers:
        peer.socket.close()
    target.check_recovered(before)


def call(peer, fields):
    """A call with these fields. Its header block is split into frames of 16 KB."""
    block = peer.request(more=fields)
    pieces = [block[at:at + 16_000] for at in range(0, len(block), 16_000)]
    octets = b"".join(
        frame(CONTINUATION if number else HEADERS, END_HEADERS if number == len(pieces) - 1 else 0, 1, piece)
        for number, piece in enumerate(pieces))
    return octets + frame(0, END_STREAM, 1, rawgrpc.message(b""))


if __name__ == "__main__":
    sys.exit(attack.run(check))
