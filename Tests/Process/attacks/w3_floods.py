"""The floods of CVE-2019-9511 to 9518: frames that cost the receiver more than the sender, and clients that never read.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: w3_floods.py [--strict] [NAME...]
"""

# bench:

import _ssl
import ctypes
import struct
import sys

from harness import checks
from harness.checks import equal, true
from harness.clients.stubs import log_pb2
from harness.security import attack
from harness.security.attack import (
    CONSUME_STREAM, CONTINUATION, DATA, END_HEADERS, HEADERS, MIB, PING, PRIORITY, RST_STREAM, SETTINGS, WINDOW_UPDATE, frame,
    u32,
)

MOST_FRAMES = 60_000
check = checks.Checks()


def flood(target, one, opening=None, most=MOST_FRAMES):
    """Sends a frame again and again, and reads the answers, until the server closes the connection."""
    before, sent = target.server.resident_bytes(), 0
    with target.peer() as peer:
        if opening:
            peer.send(opening(peer))
        while sent < most and not peer.goaway:
            if not peer.send(b"".join(one(peer, sent + n) for n in range(200))):
                break
            sent += 200
            peer.drain(0.0005)
        true(peer.ended_as_flood(), f"after {sent} frames: GOAWAY {peer.goaway}, closed {peer.closed}")
    grown = target.check_recovered(before)
    attack.figure(f"GOAWAY after {sent} frames at most; resident grew {grown >> 10} KiB")


@check
def cve_2019_9511_data_dribble(target):
    """Requests a large response, and extends its window by one byte at a time."""
    value = bytes(200_000)
    with target.connect() as connection:
        request = log_pb2.ProduceRequest(record=log_pb2.Record(value=value)).SerializeToString()
        offset = log_pb2.ProduceResponse.FromString(
            connection.reply(connection.start(attack.PRODUCE, request)).messages[0]).offset
    request = log_pb2.ConsumeRequest(offset=offset).SerializeToString()
    ask = lambda peer: peer.open(1, CONSUME_STREAM) + frame(DATA, 1, 1, b"\0" + u32(len(request)) + request)
    flood(target, lambda peer, n: frame(WINDOW_UPDATE, 0, 1, u32(1)), ask)


@check
def cve_2019_9512_ping_flood(target):
    flood(target, lambda peer, n: frame(PING, 0, 0, struct.pack(">Q", n)))


@check
def cve_2019_9513_resource_loop_of_priorities(target):
    flood(target, lambda peer, n: frame(PRIORITY, 0, 1 + 2 * (n % 100), u32(1 + 2 * ((n + 1) % 100)) + b"\x10"))


@check
def cve_2019_9514_reset_flood(target):
    """Sends a malformed request on each stream, so that the server resets it."""
    def bad(peer, n):
        return frame(HEADERS, 5, 1 + 2 * n, peer.encoder.encode([(":method", "POST"), ("X-Bad", "v")]))
    flood(target, bad, most=4_000)


@check
def cve_2019_9515_settings_flood(target):
    flood(target, lambda peer, n: frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 65535 + n % 2)))


@check
def cve_2019_9516_empty_names(target):
    """Fields without a name and a value are malformed, and must not be stored."""
    before = target.server.resident_bytes()
    with target.peer() as peer:
        for number in range(200):
            if not peer.send(frame(HEADERS, END_HEADERS | 1, 1 + 2 * number, peer.request() + b"\x00\x00\x00" * 4_000)):
                break
        peer.settle()
        true(peer.goaway or all(code in (0, 1) for code in peer.resets.values()), f"{peer.outcome(1)}")
        true("0" not in {found.get("grpc-status") for found in peer.answers.values()}, "a malformed request was served")
    target.check_recovered(before)


@check
def cve_2019_9517_internal_buffering(target):
    """Requests much data with large windows, and does not read from the socket."""
    with target.connect() as connection:
        batch = log_pb2.ProduceRequest(records=[log_pb2.Record(value=bytes(1000))] * 500).SerializeToString()
        for _ in range(16):
            equal(connection.reply(connection.start(attack.PRODUCE, batch)).status, 0, "status")
    before = target.server.resident_bytes()
    request = log_pb2.ConsumeRequest(offset=0, max_records=500).SerializeToString()
    held = unread_streams(target, before, request)
    attack.figure(f"{held / 1024:.0f} KiB for each connection with 100 unread streams")
    # 64 KiB and one response of at most 256 KiB for each stream.
    true(held <= 100 * 320 * 1024, f"{held / 1024:.0f} KiB for each connection")
    # The C library keeps freed memory for the process. A second attack must not need more.
    target.check_recovered(before, 10 * 100 * 320 * 1024)
    base = target.server.resident_bytes()
    unread_streams(target, base, request)
    target.check_recovered(base, 64 * MIB)


def unread_streams(target, before, request):
    """Memory in bytes for each of 10 connections, which have 100 streams with unread responses."""
    peers = [target.peer(settings=struct.pack(">HI", 4, 0x7FFFFFFF)) for _ in range(10)]
    for peer in peers:
        octets = frame(WINDOW_UPDATE, 0, 0, u32(0x7FFFFFFF - 65535))
        for number in range(100):
            stream = 1 + 2 * number
            octets += peer.open(stream, CONSUME_STREAM) + frame(DATA, 1, stream, b"\0" + u32(len(request)) + request)
        peer.send(octets)
    target.server.await_sleep()  # it has written all that it can
    target.fresh_call()
    held = (target.server.resident_bytes() - before) / len(peers)
    for peer in peers:
        peer.socket.close()
    return held


@check
def cve_2019_9518_empty_frames(target):
    flood(target, lambda peer, n: frame(DATA, 0, 1, b""), lambda peer: peer.open(1, CONSUME_STREAM))


@check
def a_flood_of_empty_continuation_frames_ends_the_connection(target):
    flood(target, lambda peer, n: frame(CONTINUATION, 0, 1, b""), lambda peer: frame(HEADERS, 0, 1, b""))


@check
def a_flood_of_headers_on_a_closed_stream_ends_the_connection(target):
    """HTTP/2 ignores them, because the stream may have been closed while they were on their way."""
    def request(peer, _=0):
        return frame(HEADERS, END_HEADERS | attack.END_STREAM, 1, peer.plain_request())

    def opening(peer):
        peer.send(request(peer))
        true(peer.until(lambda: "grpc-status" in peer.answers.get(1, {})), "the request is answered")
        return b""
    flood(target, request, opening)


@check
def a_flood_of_padded_empty_data_frames_ends_the_connection(target):
    """Padding uses the window without carrying data."""
    flood(target, lambda peer, n: frame(DATA, 8, 1, b"\0"), lambda peer: peer.open(1, CONSUME_STREAM))


@check
def a_flood_of_window_updates_ends_the_connection(target):
    flood(target, lambda peer, n: frame(WINDOW_UPDATE, 0, 0, u32(1)))


@check
def unknown_frames_are_ignored(target):
    """RFC 9113, section 4.1, requires that they are ignored. They only cost the time to read them."""
    before = target.server.resident_bytes()
    with target.peer() as peer:
        for _ in range(100):
            true(peer.send(frame(0x42, 0, 0, b"") * 1_000), "closed")
        peer.settle()
        equal(peer.outcome(0), "alive", "outcome")
    target.check_recovered(before)


@check
def a_flood_of_requests_that_are_reset_at_once_ends_the_connection(target):
    flood(target, lambda peer, n: peer.open(1 + 2 * n) + frame(RST_STREAM, 0, 1 + 2 * n, u32(8)))


@check
def a_client_that_reads_no_ping_responses_is_disconnected(target):
    """The client never reads. The output that waits for it is limited, and the connection is closed."""
    before = target.server.resident_bytes()
    with target.peer() as peer:
        sent, most = 0, before
        peer.socket.settimeout(checks.HANG)
        while sent < 200_000:
            try:
                peer.socket.sendall(frame(PING, 0, 0, b"no thank") * 500)
            except OSError:
                break
            sent += 500
            if sent % 5_000 == 0:
                most = max(most, target.server.resident_bytes())
        true(sent < 200_000, "a peer that never reads may ping without end")
    attack.figure(f"closed after {sent} PINGs, resident grew {(most - before) >> 10} KiB meanwhile")
    true(most - before <= 8 * MIB, f"resident grew by {(most - before) >> 10} KiB")
    target.check_recovered(before)


def renew_keys(peer, ask):
    """Sends a KeyUpdate (RFC 8446, section 4.6.3), for which Python has no function. Returns False if
    the server has closed."""
    library = ctypes.CDLL(_ssl.__file__)  # finds the functions of the OpenSSL that it is linked with
    session = ctypes.c_void_p.from_address(id(peer.socket._sslobj) + 3 * ctypes.sizeof(ctypes.c_void_p))
    library.SSL_key_update(session, int(ask))
    return library.SSL_do_handshake(session) == 1


@check
def a_flood_of_tls_key_updates_ends_the_connection(target):
    """With each KeyUpdate the server derives new keys. If it must answer, it derives another set."""
    for ask, between in ((True, b""), (False, b""), (True, frame(PING, 0, 0, bytes(8)))):
        before, sent = target.server.resident_bytes(), 0
        with target.peer() as peer:
            while sent < 5_000 and renew_keys(peer, ask) and (not between or peer.send(between)):
                sent += 1
            true(peer.ended_as_flood(), f"after {sent} KeyUpdates, asked for an answer: {ask}")
        attack.figure(f"closed after {sent} KeyUpdates at most")
        target.check_recovered(before)


@check
def occasional_tls_key_updates_are_accepted(target):
    with target.peer() as peer:
        for number in range(20):
            true(renew_keys(peer, number % 2 == 0), "the connection is open")
            peer.settle()
            true(not peer.closed, f"closed after {number + 1}")


if __name__ == "__main__":
    sys.exit(attack.run(check))
