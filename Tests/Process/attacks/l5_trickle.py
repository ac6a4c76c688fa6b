"""Clients that send a preface, a header block or a body byte by byte, and clients that do not read responses.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: l5_trickle.py [--strict] [--long] [NAME...]
"""

# bench:

import struct
import sys
import time

from harness import checks, testclock
from harness.checks import equal, true
from harness.clients import rawgrpc
from harness.clients.stubs import log_pb2
from harness.security import attack
from harness.security.attack import CONSUME, CONSUME_STREAM, DATA, END_STREAM, HEADERS, PRODUCE, frame, u32

DROPPED_WITHIN = 14  # seconds, in a benchmark: the timeout of 10 is checked once a second
STREAMS, BACKLOG = (500, 64) if attack.LONG else (100, 8)
check = checks.Checks()


@check
def connections_with_slow_prefaces_or_header_blocks_are_dropped(target):
    """All at the same time, with one byte a second or none at all. Other clients are served meanwhile."""
    before = target.server.resident_bytes()
    silent = [target.peer(preface=False) for _ in range(5)]
    prefaces = [target.peer(preface=False) for _ in range(5)]
    blocks = [target.peer() for _ in range(10)]
    trickles = {peer: rawgrpc.PREFACE for peer in prefaces}
    for number, peer in enumerate(blocks):
        block = peer.request(more=[("x-long", "v" * 60)])
        whole = frame(HEADERS, 4, 1, block)
        peer.send(whole[:12])
        if number % 2:  # in CONTINUATION frames of one byte each
            whole = frame(HEADERS, 0, 1, block[:3]) + b"".join(frame(9, 0, 1, block[n:n + 1]) for n in range(3, 40))
        trickles[peer] = whole[12:]
    begun, sent, dropped = testclock.now(), 0, {}
    everyone = silent + list(trickles)
    while len(dropped) < len(everyone) and testclock.now() - begun < checks.HANG:
        for peer in everyone:
            if peer not in dropped:
                if peer in trickles:
                    peer.send(trickles[peer][sent:sent + 1])
                peer.drain(0.001)
                if peer.closed:
                    dropped[peer] = testclock.now() - begun
        target.fresh_call()
        sent += 1
        testclock.sleep(begun + sent - testclock.now())
    left = {name: sum(1 for peer in group if peer not in dropped)
            for name, group in (("silent", silent), ("preface", prefaces), ("header block", blocks))}
    equal(left, {"silent": 0, "preface": 0, "header block": 0}, "still open")
    checks.in_time(max(dropped.values()), DROPPED_WITHIN, "dropping the last")
    attack.figure(f"dropped after {min(dropped.values()):.1f} to {max(dropped.values()):.1f} s")
    target.check_recovered(before)


@check
@testclock.idle_time()
def slow_request_bodies_use_little_memory_and_end_at_their_deadline(target):
    before = target.server.resident_bytes()
    with target.peer() as peer:
        for number in range(200):
            stream = 1 + 2 * number
            peer.send(peer.open(stream, PRODUCE, [("grpc-timeout", "3S")]) + frame(DATA, 0, stream, b"\0" + u32(4 << 20)))
        for _ in range(3):
            peer.send(b"".join(frame(DATA, 0, 1 + 2 * number, b"x") for number in range(200)))
            target.fresh_call()
            time.sleep(0.3)
        held = target.server.resident_bytes() - before
        true(peer.until(lambda: len(peer.answers) == 200), f"{len(peer.answers)} of 200 answered")
        equal({found["grpc-status"] for found in peer.answers.values()}, {"4"}, "statuses")
    attack.figure(f"200 calls with a length of 4 MiB and no body hold {held >> 10} KiB")
    true(held < 200 * (64 << 10), f"{held >> 10} KiB")
    target.check_recovered(before)


@check
def stalled_streams_use_little_memory_and_are_ended(target):
    """A stream may use 64 KiB and one response. It is reset after `--limits-consumer-stall`: here 4 s,
    or 20 s with `--long`."""
    server = target.workspace.server("--limits-consumer-stall", "4s" if not attack.LONG else "20s", data="stalled").start()
    other = attack.Target(server, target.workspace)
    records = [log_pb2.Record(value=bytes(1000))] * 500
    batch = log_pb2.ProduceRequest(records=records).SerializeToString()
    with other.connect(timeout=60) as connection:
        for _ in range(BACKLOG * 2):
            equal(connection.reply(connection.start(PRODUCE, batch)).status, 0, "status")
    request = log_pb2.ConsumeRequest(offset=0, max_records=10).SerializeToString()
    other.fresh_call()
    before = server.resident_bytes()
    peers = [other.peer(settings=struct.pack(">HI", 4, 20_000)) for _ in range(5)]
    for peer in peers:
        peer.send(b"".join(peer.open(1 + 2 * n, CONSUME_STREAM) + frame(DATA, END_STREAM, 1 + 2 * n, b"\0" + u32(
            len(request)) + request) for n in range(STREAMS // 5)))
    checks.within(30, lambda: is_memory_stable(server), "resident memory settles")
    held = (server.resident_bytes() - before) / STREAMS
    other.fresh_call()
    for peer in peers:
        done = lambda: all(1 + 2 * n in peer.resets or "grpc-status" in peer.answers.get(1 + 2 * n, {}) for n in range(STREAMS // 5))
        true(peer.until(done, 90), f"{len(peer.resets)} resets")
        peer.socket.close()
    attack.figure(f"{STREAMS} stalled streams on 5 connections, {BACKLOG} MiB: {held / 1024:.0f} KiB for each")
    true(held <= (64 + 16) << 10, f"{held / 1024:.0f} KiB for each stalled stream")
    other.check_recovered(before)
    equal(server.terminate(), 0, "exit code")


@check
def unread_unary_responses_use_little_memory_and_are_dropped(target):
    """Unary calls with responses of 1 MiB. They are dropped at the deadline, or after a `--limits-consumer-stall` of 4 s."""
    server = target.workspace.server("--limits-consumer-stall", "4s", data="untaken").start()
    other = attack.Target(server, target.workspace)
    batch = log_pb2.ProduceRequest(records=[log_pb2.Record(value=bytes(1000))] * 2000).SerializeToString()
    with other.connect(timeout=60) as connection:
        equal(connection.reply(connection.start(PRODUCE, batch)).status, 0, "status")
    other.fresh_call()
    before = server.resident_bytes()
    for window, more, fields in [(0, [("grpc-timeout", "3S")], {}), (0, [], {"wait_ms": 100_000}), (3_000, [], {"max_bytes": 1 << 20})]:
        request = log_pb2.ConsumeRequest(offset=0, max_records=10_000, **fields).SerializeToString()
        peers = [other.peer(settings=struct.pack(">HI", 4, window)) for _ in range(3)]
        for peer in peers:
            peer.send(b"".join(peer.open(1 + 2 * n, CONSUME, more) + frame(DATA, END_STREAM, 1 + 2 * n, b"\0" + u32(
                len(request)) + request) for n in range(100)))
        other.fresh_call()
        checks.within(30, lambda: is_memory_stable(server), "resident memory settles")
        held = server.resident_bytes() - before
        attack.figure(f"300 answers with a window of {window} on 3 connections hold {held >> 10} KiB")
        true(held <= 32 << 20, f"300 unread responses use {held >> 20} MiB")
        for peer in peers:
            done = lambda: all(1 + 2 * n in peer.resets or "grpc-status" in peer.answers.get(1 + 2 * n, {}) for n in range(100))
            true(peer.until(done, 30), f"{len(peer.resets)} resets, {len(peer.answers)} answers")
            peer.socket.close()
    other.check_recovered(before)
    equal(server.terminate(), 0, "exit code")


def is_memory_stable(server):
    first = server.resident_bytes()
    testclock.rest(0.3)
    return abs(server.resident_bytes() - first) < 64 << 10


if __name__ == "__main__":
    sys.exit(attack.run(check))
