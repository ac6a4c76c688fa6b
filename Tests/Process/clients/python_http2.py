"""Both Python clients follow RFC 9113, against a server whose frames are scripted.

    python_http2.py [CHECK ...]
"""

import asyncio
import concurrent.futures
import contextlib
import functools
import socket
import struct
import sys
import threading
import unittest.mock

import distlog
import grpc
import uvloop
from h2.errors import ErrorCodes
from h2.events import ConnectionTerminated, PingAckReceived, SettingsAcknowledged, StreamReset
from h2.settings import SettingCodes
from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients import bothclients
from harness.clients.bothclients import refusal
from harness.clients.pythonlibrary import patient
from harness.clients.stubs import log_pb2 as pb
from harness.links.scriptedhttp2 import (
    CONTINUATION,
    DATA,
    END_HEADERS,
    END_STREAM,
    GOAWAY,
    HAS_PRIORITY,
    HEADERS,
    OK,
    PADDED,
    PING,
    PRIORITY,
    PUSH_PROMISE,
    RESPONSE,
    RST_STREAM,
    SETTINGS,
    WINDOW_UPDATE,
    ScriptedServer,
    frame,
    framed,
    goaway,
)

check = checks.Checks()
Code = grpc.StatusCode


def for_both_clients(function):
    """The check gets a function that yields a new `ScriptedServer` and a client of it."""
    @functools.wraps(function)
    def run(workspace):
        for kind in bothclients.KINDS:
            @contextlib.contextmanager
            def connect(settings=None, rewrite=frame, kind=kind, **options):
                with (ScriptedServer(workspace, settings, rewrite) as server,
                      bothclients.client(workspace, server.address, kind, **options) as client):
                    client.servers()
                    yield server, client
            # An attempt that a slow machine made the client give up would add calls and resets.
            with unittest.mock.patch.multiple("distlog.resolver.cluster", _FIRST_ATTEMPT=HANG, _FIRST_QUESTION=HANG,
                                              _FIRST_CONTACT=HANG):
                function(connect)
    return run


def echo(client, size=10):
    """A call that the client may repeat, with a request and a response of this size."""
    text = ("0123456789" * (size // 10 + 1))[:size]
    true(client.check_access("produce", text).rule == text, f"a response of {size} bytes arrives as it was sent")


def change(client):
    """A call that the client repeats only if it has had no effect, and for which it waits until its timeout."""
    return client.promote_server("scripted")


def chunk(data):
    return framed(pb.BackupChunk(data=data))


@check
@for_both_clients
def a_request_has_the_headers_of_grpc(connect):
    with connect() as (server, client):
        echo(client)
        expected = {":method": "POST", ":scheme": "https", ":path": "/log.v1.Access/CheckAccess", ":authority": server.address,
                    "content-type": "application/grpc", "te": "trailers", "distlog-cluster": "scripted"}
        headers = server.calls[0].headers
        equal({name: headers.get(name) for name in expected}, expected, "the headers")
        true(headers["grpc-timeout"][:-1].isdigit() and len(headers["grpc-timeout"]) <= 9, "a timeout has at most eight digits")


@check
@for_both_clients
def requests_keep_within_small_windows(connect):
    for window, size in (1, 100), (1000, 30_000), (1 << 20, 200_000):  # the last is above the connection's window
        with connect({SettingCodes.INITIAL_WINDOW_SIZE: window}) as (_, client):
            echo(client, size)


@check
@for_both_clients
def settings_change_the_window_of_an_open_stream(connect):
    """Section 6.9.2. No WINDOW_UPDATE opens this window."""
    def open_window(call):
        connection = call.connection
        connection.h2.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: 0})
        acknowledged = len(connection.seen(SettingsAcknowledged))
        connection.wait(lambda: len(connection.seen(SettingsAcknowledged)) > acknowledged)
        call.answer()
        connection.wait(lambda: connection.h2.highest_inbound_stream_id > call.stream)
        connection.h2.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: 50_000})
    with connect() as (server, client):
        server.scripts.append(open_window)
        change(client)
        echo(client, 20_000)


@check
@for_both_clients
def long_responses_and_their_padding_are_credited(connect):
    """The server sends more than the client's windows hold, whatever their size."""
    pieces = []

    def stream(call):
        call.begin()
        windows = call.connection.h2
        left = max(windows.local_flow_control_window(call.stream), min(windows.outbound_flow_control_window, 1 << 25))
        while left > 0:
            pieces.append(bytes([len(pieces) % 256]) * 250_000)
            call.send(chunk(pieces[-1]), piece=16_000, padding=255)
            left -= len(pieces[-1])
        call.end()
    with connect() as (server, client):
        server.scripts.append(stream)
        true(list(client.backup()) == pieces, "the pieces arrive as they were sent")


@check
@for_both_clients
def frames_may_be_padded_divided_and_unknown(connect):
    def rewrite(kind, flags, stream, payload):
        if kind == HEADERS:
            first = frame(HEADERS, flags & END_STREAM | PADDED | HAS_PRIORITY, stream, b"\3" + bytes(5) + payload[:1] + bytes(3))
            middle = b"".join(frame(CONTINUATION, 0, stream, bytes([byte])) for byte in payload[1:])
            return first + middle + frame(CONTINUATION, END_HEADERS, stream)
        if kind == DATA:
            # Section 4.1: unknown types and flags, and the reserved bit, are ignored.
            return (frame(0xEE, 0xFF, stream, b"unknown") + frame(PRIORITY, 0, stream, bytes(5)) + frame(DATA, 0, stream) +
                    frame(DATA, flags | 0x40, stream | 1 << 31, payload))
        return frame(kind, flags, stream, payload)

    def bytewise(call):
        call.begin()
        call.send(call.response(), piece=1, padding=7)
        call.end()

    def coalesced(call):
        call.begin()
        call.send(chunk(b"one") + chunk(b"") + chunk(b"three"), piece=13)
        call.end()
    with connect({0xAB: 1}, rewrite) as (server, client):
        server.scripts += bytewise, coalesced
        echo(client)
        equal(list(client.backup()), [b"one", b"", b"three"], "the messages")
        equal(len(server.connections), 1, "the number of connections")


@check
@for_both_clients
def long_headers_are_continued_and_small_tables_respected(connect):
    token = "Zx" * 20_000
    for table in 0, 100, 4096:
        with connect({SettingCodes.HEADER_TABLE_SIZE: table}, token=token) as (server, client):
            for _ in range(3):
                echo(client)
            true(all(call.headers["authorization"] == f"Bearer {token}" for call in server.calls), "each call has the token")


@check
@for_both_clients
def pings_are_answered_during_a_call(connect):
    def ping(call):
        call.connection.h2.ping(b"12345678")
        call.connection.wait(lambda: any(each.ping_data == b"12345678" for each in call.connection.seen(PingAckReceived)))
        call.answer()
    with connect() as (server, client):
        server.scripts.append(ping)
        change(client)


@check
@for_both_clients
def calls_keep_within_the_limit_of_streams(connect):
    with connect({SettingCodes.MAX_CONCURRENT_STREAMS: 1}) as (_, client), concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda size: echo(client, size), range(40_000, 40_012)))


@check
@for_both_clients
def a_refused_stream_is_repeated_and_other_resets_leave_doubt(connect):
    """Section 8.7; the codes are those of gRPC's PROTOCOL-HTTP2.md."""
    with connect() as (server, client):
        server.scripts.append(lambda call: call.reset(ErrorCodes.REFUSED_STREAM))
        change(client)
        equal(len(server.calls), 2, "the number of attempts")
        codes = {ErrorCodes.INTERNAL_ERROR: Code.INTERNAL, ErrorCodes.CANCEL: Code.CANCELLED, ErrorCodes.NO_ERROR: Code.INTERNAL,
                 ErrorCodes.ENHANCE_YOUR_CALM: Code.RESOURCE_EXHAUSTED, 0xFF: Code.INTERNAL}
        for reset, code in codes.items():
            server.scripts.append(lambda call, reset=reset: call.reset(reset))
            error = refusal(lambda: change(client))
            equal((error.code, error.is_outcome_unknown), (code, True), f"the error after {reset!r}")
        equal((len(server.calls), len(server.connections)), (7, 1), "the numbers of attempts and connections")


@check
@for_both_clients
def a_reset_after_a_whole_response_is_no_error(connect):
    """Section 8.1. nginx does this."""
    def rewrite(kind, flags, stream, payload):
        reset = frame(RST_STREAM, 0, stream, bytes(4)) if kind == HEADERS and flags & END_STREAM else b""
        return frame(kind, flags, stream, payload) + reset
    with connect(rewrite=rewrite) as (server, client):
        change(client)
        equal((len(server.calls), len(server.connections)), (1, 1), "the numbers of attempts and connections")


@check
@for_both_clients
def goaway_ends_only_the_calls_above_its_last_stream(connect):
    def answer_last(call):
        call.connection.write(goaway((1 << 31) - 1) + goaway(call.stream))
        call.answer()
    with connect() as (server, client):
        server.scripts += answer_last, lambda call: call.connection.write(goaway(call.stream - 2))
        change(client)
        change(client)
        equal([server.connections.index(call.connection) for call in server.calls], [0, 1, 2], "the connection of each attempt")


@check
@for_both_clients
def a_lost_connection_leaves_doubt(connect):
    def cut(sent):
        def script(call):
            call.connection.write(sent(call))
            raise ConnectionResetError
        return script
    with connect() as (server, client):
        for sent in [lambda _: b"", lambda call: goaway(call.stream, ErrorCodes.INTERNAL_ERROR),
                     lambda call: frame(HEADERS, 0, call.stream, b"\x88")[:5]]:
            server.scripts.append(cut(sent))
            error = refusal(lambda: change(client))
            equal((error.code, error.is_outcome_unknown), (Code.UNAVAILABLE, True), "the error")
        equal(len(server.calls), 3, "the number of attempts")


@check
@for_both_clients
def an_abandoned_stream_is_reset_and_its_late_headers_are_decoded(connect):
    """Section 5.1: frames for a stream that the client has reset still change the table of HPACK."""
    trailers = [("grpc-status", "5"), ("grpc-message", "in the table")]

    def endless(call):
        call.begin()
        call.send(chunk(b"first"))
        connection = call.connection
        connection.wait(lambda: connection.seen(StreamReset))
        connection.write(frame(DATA, 0, call.stream, chunk(b"late")) +
                         frame(HEADERS, END_HEADERS | END_STREAM, call.stream, connection.h2.encoder.encode(trailers)))
    with connect() as (server, client):
        server.scripts += endless, lambda call: call.end(RESPONSE + trailers)
        with contextlib.closing(client.backup()) as pieces:
            equal(next(pieces), b"first")
        error = refusal(lambda: change(client))
        true(error.code == Code.NOT_FOUND and "in the table" in str(error), f"the next call gets its own error, not {error}")
        equal([each.error_code for each in server.connections[0].seen(StreamReset)], [ErrorCodes.CANCEL], "the resets")


@check
@for_both_clients
def statuses_are_read_as_grpc_defines_them(connect):
    def respond(headers, body=b"", trailers=None):
        def script(call):
            if trailers:
                call.begin(headers)
                call.send(body)
            call.end(trailers or headers)
        return script
    whole = framed(pb.GetServersResponse(term=1))
    escaped = ("grpc-message", "gr%C3%BC%C3%9F 100%25 %zz")
    cases = [(respond([*RESPONSE, ("grpc-status", "7"), escaped]), Code.PERMISSION_DENIED, "grüß 100% "),
             (respond([*RESPONSE, ("grpc-status", "99")]), Code.UNKNOWN, ""),
             (respond(RESPONSE, whole, [("grpc-status", "9")]), Code.FAILED_PRECONDITION, ""),
             (respond([(":status", "503"), ("content-type", "text/html")]), Code.UNAVAILABLE, "503"),
             (respond([(":status", "404")]), Code.UNIMPLEMENTED, "404"),
             (respond([(":status", "401")], b"<html>", [("x", "y")]), Code.UNAUTHENTICATED, "401"),
             (respond([*RESPONSE, ("grpc-status", "5"), ("grpc-status-details-bin", "/////w")]), Code.NOT_FOUND, ""),
             (respond(RESPONSE, whole, [("no-status", "0")]), None, ""),
             (respond(RESPONSE, whole[:-1], OK), None, ""),
             (respond(RESPONSE, b"\1" + whole[1:], OK), None, ""),
             (respond(RESPONSE, struct.pack(">BI", 0, 2) + b"\xff\xff", OK), None, ""),
             (respond(RESPONSE + OK), None, "")]
    with connect() as (server, client):
        for number, (script, code, text) in enumerate(cases):
            server.scripts.append(script)
            error = refusal(lambda: change(client))
            true(code in (None, error.code) and error.code != Code.OK and text in str(error), f"case {number}: {error!r}")
        change(client)


@check
@for_both_clients
def a_protocol_error_ends_the_connection_with_goaway(connect):
    protocol, size = ErrorCodes.PROTOCOL_ERROR, ErrorCodes.FRAME_SIZE_ERROR
    cases = {
        "DATA on stream 0": (lambda _: frame(DATA, 0, 0, b"x"), protocol),
        "more padding than payload": (lambda stream: frame(HEADERS, END_HEADERS | PADDED, stream, b"\5\x88"), protocol),
        "CONTINUATION without HEADERS": (lambda stream: frame(CONTINUATION, END_HEADERS, stream, b"\x88"), protocol),
        "PING inside a header block": (lambda stream: frame(HEADERS, 0, stream, b"\x88") + frame(PING, 0, 0, bytes(8)), protocol),
        "PUSH_PROMISE": (lambda stream: frame(PUSH_PROMISE, END_HEADERS, stream, struct.pack(">I", 2) + b"\x82"), protocol),
        "a window increment of 0": (lambda _: frame(WINDOW_UPDATE, 0, 0, bytes(4)), protocol),
        "a frame size of 1": (lambda _: frame(SETTINGS, 0, 0, struct.pack(">HI", SettingCodes.MAX_FRAME_SIZE, 1)), protocol),
        "a short PING": (lambda _: frame(PING, 0, 0, bytes(7)), size),
        "a short RST_STREAM": (lambda stream: frame(RST_STREAM, 0, stream, bytes(3)), size),
        "a short GOAWAY": (lambda _: frame(GOAWAY, 0, 0, bytes(7)), size),
        "half a setting": (lambda _: frame(SETTINGS, 0, 0, bytes(3)), size),
        "a window above 2^31": (lambda _: frame(WINDOW_UPDATE, 0, 0, b"\x7f\xff\xff\xff"), ErrorCodes.FLOW_CONTROL_ERROR),
        "an unknown index": (lambda stream: frame(HEADERS, END_HEADERS, stream, b"\xff\x7f"), ErrorCodes.COMPRESSION_ERROR),
    }
    with connect() as (server, client):
        for name, (sent, code) in cases.items():
            server.scripts.append(lambda call, sent=sent: call.connection.write(sent(call.stream)))
            error = refusal(lambda: change(client))
            true(error.is_outcome_unknown and error.code != Code.DEADLINE_EXCEEDED, f"{name} leaves doubt at once: {error}")
            connection = server.calls[-1].connection
            within(HANG, lambda connection=connection: connection.is_closed, f"the connection ends after {name}")
            equal([each.error_code for each in connection.seen(ConnectionTerminated)], [code], f"the GOAWAY after {name}")
        change(client)


@check
@for_both_clients
def endless_headers_and_huge_messages_are_refused(connect):
    def endless(call):
        call.connection.write(frame(HEADERS, 0, call.stream, b"\x88"))
        for _ in range(4096):  # 64 MiB, unless the client closes first
            call.connection.write(frame(CONTINUATION, 0, call.stream, b"\0\1x\x7f\x81\x7e" + b"y" * 16_256))
        raise AssertionError("the client has taken all")

    def huge(call):
        call.begin()
        call.send(b"\0\xff\xff\xff\xff")
    with connect() as (server, client):
        server.scripts += huge, endless
        equal(refusal(lambda: change(client)).code, Code.RESOURCE_EXHAUSTED, "the code for a message of 4 GiB")
        true(refusal(lambda: change(client)).code != Code.DEADLINE_EXCEEDED, "endless headers end the call at once")


@check
def a_reset_that_arrives_with_a_response_ends_only_its_connection(workspace):
    """uvloop reports a socket that has an error only once."""
    async def use(server):
        loop, is_held, is_reset = asyncio.get_running_loop(), threading.Event(), threading.Event()

        def answer_and_reset(call):
            loop.call_soon_threadsafe(lambda: (is_held.set(), is_reset.wait(HANG)))
            is_held.wait(HANG)
            call.answer()
            call.connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            call.connection.socket.close()
            is_reset.set()
        async with bothclients.client(workspace, server.address, distlog.aio.Client) as client:
            server.scripts.append(answer_and_reset)
            return [(await client.check_access("produce", text)).rule for text in ("reset", "next")]
    for run in asyncio.run, uvloop.run:
        with ScriptedServer(workspace) as server, patient():
            equal((run(use(server)), len(server.calls)), (["reset", "next"], 2), "the responses, and the number of calls")


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace, only=sys.argv[1:]))
