"""The memory that all clients together make a server use has one limit, and other clients are still served.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: s14_memory.py [--strict] [--long] [NAME...]
"""

import struct
import sys

from harness import checks, testclock
from harness.checks import equal, true
from harness.clients.stubs import log_pb2
from harness.security import attack
from harness.security.attack import (
    CONSUME_STREAM, DATA, END_HEADERS, END_STREAM, GET_SERVERS, HEADERS, MIB, PRODUCE, PRODUCE_STREAM, SETTINGS, frame, u32,
)

PERMISSION_DENIED = 7
REFLECTION = ["/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
              "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"]
NO_WINDOW = struct.pack(">HI", 4, 0)
LIMIT, PART = 64 * MIB, 3_600_000
check = checks.Checks()


def accept_settings(peer):
    """Acknowledges the server's settings. From then on, its large frames and windows apply."""
    peer.settle()
    peer.send(frame(SETTINGS, 1, 0))


def begin_large(peer, stream, path):
    """Sends a request of 4 MiB, except for its last part."""
    peer.send(peer.open(stream, path) + frame(DATA, 0, stream, b"\0" + u32(4 << 20)))
    for _ in range(60):
        peer.send(frame(DATA, 0, stream, bytes(PART // 60)))


def encoded(field, text):
    return bytes([field << 3 | 2, len(text)]) + text


@check
def unread_reflection_responses_use_little_memory(target):
    """`nobody` has no rights at all. It sends many requests, and reads no response."""
    context = attack.rawgrpc.tls_context(target.workspace.certificate("nobody"))
    questions = [encoded(4, b"log.v1.Log"), encoded(3, b"log.proto"), encoded(7, b""), encoded(4, b"log.v1.Cluster.Backup"),
                 encoded(5, encoded(1, b"log.v1.Record")), encoded(4, b"none")]
    before, sent, peers = target.server.resident_bytes(), 0, []
    for number in range(3):
        peer = target.peer(settings=NO_WINDOW, context=context)
        peers.append(peer)
        for stream in range(1, 200, 2):
            asked = questions[(number + stream) % len(questions)]
            octets = peer.open(stream, REFLECTION[stream // 2 % 2]) + frame(DATA, 0, stream, (b"\0" + u32(len(asked)) + asked) * 200)
            sent += len(octets)
            peer.send(octets)
        peer.settle()
        target.fresh_call()
    held = target.server.resident_bytes() - before
    attack.figure(f"{sent >> 10} KiB of requests use {held >> 10} KiB")
    true(held < 32 * MIB, f"{sent >> 10} KiB of requests use {held >> 10} KiB")
    for peer in peers:
        peer.socket.close()
    target.check_recovered(before)


@check
def a_reflection_stream_answers_every_request(target):
    with target.connect() as connection:
        body = b"".join(b"\0" + u32(len(asked)) + asked for asked in [encoded(4, b"log.v1.Log")] * 40 + [encoded(7, b"")])
        stream = connection.open(REFLECTION[0])
        connection.data(stream, body, end=True)
        reply = connection.reply(stream)
        equal((reply.status, len(reply.messages)), (0, 41), "status and answers")


@check
def unfinished_requests_share_one_memory_limit(target):
    """One client uses up the memory with many connections. Large requests of another client,
    who comes later, still succeed."""
    policy = target.workspace.path / "two.csv"
    policy.write_text("p, root, *, produce\np, node2, *, produce\n")
    server = target.workspace.server(
        "--limits-memory-bytes", "64MiB", "--acl-policy", str(policy), "--log-level", "debug", data="limited").start()
    other = attack.Target(server, target.workspace)
    other.fresh_call()
    before, peers = server.resident_bytes(), []
    for number in range(12):
        peer = other.peer()
        peers.append(peer)
        accept_settings(peer)
        for stream in range(1, 9, 2):
            begin_large(peer, stream, (PRODUCE, PRODUCE_STREAM)[(number + stream // 2) % 2])
        peer.drain(0.01)
    held = server.resident_bytes() - before
    attack.figure(f"{12 * 4 * PART >> 20} MiB of unfinished requests hold {held >> 20} MiB")
    # Buffers grow by doubling, and the C library keeps some of the freed memory.
    true(held < 2 * LIMIT, f"{held >> 20} MiB are held")
    with attack.Connection(server.address, target.workspace.certificate("node2"), timeout=60) as connection:
        for size in (1, 100_000, 900_000):
            request = log_pb2.ProduceRequest(records=[log_pb2.Record(value=bytes(size))] * 4).SerializeToString()
            equal(connection.reply(connection.start(PRODUCE, request)).status, 0, f"status of 4 records of {size} bytes")
    other.fresh_call()
    for peer in peers:
        peer.socket.close()
    other.check_recovered(before)
    equal(server.terminate(), 0, "exit code")


@check
def the_data_of_denied_calls_is_discarded(target):
    """The data of a denied call is discarded when it arrives."""
    context = attack.rawgrpc.tls_context(target.workspace.certificate("nobody"))
    before = target.server.resident_bytes()
    with target.peer(context=context) as peer:
        accept_settings(peer)
        for stream in range(1, 17, 2):
            begin_large(peer, stream, PRODUCE)
        peer.settle()
        held = target.server.resident_bytes() - before
        attack.figure(f"refused requests of {8 * PART >> 20} MiB hold {held >> 10} KiB")
        true(held < 8 * MIB, f"{held >> 10} KiB are held")
        for stream in range(1, 17, 2):
            peer.send(frame(DATA, END_STREAM, stream))
        true(peer.until(lambda: len(peer.answers) == 8), f"{len(peer.answers)} of 8 answered")
        equal({found["grpc-status"] for found in peer.answers.values()}, {str(PERMISSION_DENIED)}, "statuses")
    target.check_recovered(before)


@check
def the_headers_of_open_calls_are_not_kept_in_memory(target):
    """With HPACK, a client can send the same 15 KiB of headers again and again in about 240 bytes."""
    context = attack.rawgrpc.tls_context(target.workspace.certificate("nobody"))
    fields = [(f"x-{number:014}", "v" * 16) for number in range(40)] * 6
    before, peers = target.server.resident_bytes(), []
    for _ in range(4):
        peer = target.peer(context=context)
        peers.append(peer)
        blocks = [peer.request(more=fields) for _ in range(3)]  # all later ones would be equal to the third
        for number in range(250):
            peer.send(frame(HEADERS, END_HEADERS, 1 + 2 * number, blocks[min(number, 2)]))
        peer.settle()
    held = target.server.resident_bytes() - before
    attack.figure(f"1000 open calls with 15 KiB of headers each hold {held >> 10} KiB")
    true(held < 16 * MIB, f"{held >> 10} KiB are held")
    for peer in peers:
        peer.socket.close()


@check
def open_streams_and_unread_responses_share_the_memory_limit(target):
    """250 streams on each connection: filters of 64 KiB, requests that wait, and records and backups that are not read."""
    server = target.workspace.server("--limits-memory-bytes", "64MiB", data="kept").start()
    other = attack.Target(server, target.workspace)
    with other.connect(timeout=60) as connection:
        batch = log_pb2.ProduceRequest(records=[log_pb2.Record(value=bytes(400))] * 2600).SerializeToString()
        for _ in range(2):
            equal(connection.reply(connection.start(PRODUCE, batch)).status, 0, "status")
    singles = log_pb2.ConsumeRequest(offset=0, max_bytes=1 << 20).SerializeToString()
    filtered = log_pb2.ConsumeRequest(start=log_pb2.START_NEXT, key_filter=bytes(65_000)).SerializeToString()
    waiting = b"\x22" + bytes([65_000 & 127 | 128, 65_000 >> 7 & 127 | 128, 65_000 >> 14]) + bytes(65_000)
    for name, connections, path, messages in [
            ("records", 1, CONSUME_STREAM, [singles]), ("backups", 1, "/log.v1.Cluster/Backup", [b""]),
            ("filters", 6, CONSUME_STREAM, [filtered]), ("questions", 6, REFLECTION[0], [encoded(7, b""), waiting])]:
        before, peers = server.resident_bytes(), []
        body = b"".join(b"\0" + u32(len(one)) + one for one in messages)
        end = 0 if path in REFLECTION else END_STREAM
        for _ in range(connections):
            peer = other.peer(settings=NO_WINDOW)
            peers.append(peer)
            accept_settings(peer)
            for stream in range(1, 501, 2):
                start = frame(DATA, 0, stream, body[:-100]) if len(body) > 100 else b""
                peer.send(peer.open(stream, path) + start + frame(DATA, end, stream, body[-100:]))
            peer.settle()
        testclock.rest(1.5)  # the server measures its memory once a second
        # The C library keeps some of the freed memory.
        checks.within(5, lambda: server.resident_bytes() - before < LIMIT * 5 // 4, f"{name} keep to the limit")
        held = server.resident_bytes() - before
        attack.figure(f"{250 * connections} streams of {name} hold {held >> 20} MiB")
        other.fresh_call()
        for peer in peers:
            peer.socket.close()
        other.check_recovered(before)
    equal(server.terminate(), 0, "exit code")


if __name__ == "__main__":
    sys.exit(attack.run(check))
