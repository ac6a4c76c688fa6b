"""Requests that are compressed, or take long to parse.

    request_bodies.py [name of a check...]
"""

import gzip
import random
import sys
import zlib

import grpc

from harness import checks, servers
from harness.checks import equal, true
from harness.clients import costly, logclient, rawgrpc, web
from harness.clients.streams import BYTES, JSON, Stream, has
from harness.clients.stubs import log_pb2 as pb

check = checks.Checks()
BOM = b"\xef\xbb\xbf"
VALUES = [b"small" * 50, b"expands" * 100_000, random.Random(1).randbytes(50_000).hex().encode(), b"x"]


def connect(server):
    return rawgrpc.Connection(server.address, server.workspace.certificate("root"), timeout=120)


def call(server, method, body, *headers):
    with connect(server) as connection:
        stream = connection.open(f"/log.v1.Log/{method}", *headers)
        connection.data_in_windows(stream, body)
        return connection.reply(stream)


def flagged(data):
    return b"\1" + rawgrpc.message(data)[1:]


@check
def a_small_request_is_written_before_costly_ones_that_end_with_it(server, client):
    client.create("together")
    requests = [costly.request(100, 64, log="together")] * 7 + [logclient.request("together", b"x").SerializeToString()]
    with connect(server) as connection:
        streams, rest = costly.send_all_but_the_end(connection, requests)
        connection.write(rest)
        *large, small = [pb.ProduceResponse.FromString(connection.reply(stream).messages[0]).offset for stream in streams]
    true(small < max(large), f"the small request has the offset {small}, the others {large}")
    equal(client.offsets("together"), (0, 701))


@check
def costly_requests_keep_their_order_and_their_errors(server, client):
    client.create("order")
    fields = {"log": "order", "inline_failures": True}
    good, bad = costly.request(100, 64, value=b"a", **fields), costly.request(100, 190, name="", **fields)
    small = costly.request(1, 0, value=b"b", **fields)
    reply = call(server, "ProduceStream", b"".join(map(rawgrpc.message, [good, small, bad, small, good, good[:-1], small])))
    answers = [pb.ProduceResponse.FromString(message) for message in reply.messages]
    equal(([answer.offset for answer in answers], reply.status), ([0, 100, 0, 101, 102], 3))
    true("more than 64 headers" in answers[2].failure.message, str(answers[2]))
    equal(client.read("order"), [b"a"] * 100 + [b"b"] * 2 + [b"a"] * 100)
    first = pb.ProduceRequest.FromString(costly.request(100, 64, log="order"))
    for headers, status, end in [(65, 3, 202), (64, 0, 302)]:
        both = pb.ProduceAllRequest(requests=[first, pb.ProduceRequest.FromString(costly.request(1, headers))])
        equal(call(server, "ProduceAll", rawgrpc.message(both.SerializeToString())).status, status)
        equal(client.offsets("order"), (0, end))


@check
def grpc_requests_in_gzip_and_deflate_are_decoded(_, client):
    for compression in [grpc.Compression.Gzip, grpc.Compression.Deflate]:
        log = compression.name.lower()
        client.create(log)
        requests = [logclient.request(log, value) for value in VALUES]
        for request in requests:
            client.log.Produce(request, compression=compression, timeout=60)
        answers = client.log.ProduceStream(iter(requests * 8), compression=compression, timeout=120)
        equal([answer.offset for answer in answers], list(range(4, 36)))
        true(client.read(log) == VALUES * 9, "the log has other values")


@check
def compressed_grpc_requests_have_the_limits_of_others(server, _):
    good = gzip.compress(logclient.request("", b"x").SerializeToString())
    for method, messages, expected in [
            ("Produce", [gzip.compress(bytes((4 << 20) + 1))], (8, 0)), ("Consume", [gzip.compress(bytes(65_537))], (8, 0)),
            ("Produce", [good[:-1]], (13, 0)), ("Produce", [b""], (13, 0)), ("ProduceStream", [good, b"junk", good], (13, 1))]:
        reply = call(server, method, b"".join(map(flagged, messages)), ("grpc-encoding", "gzip"))
        equal((reply.status, len(reply.messages)), expected, f"{method}: {reply.header('grpc-message')}")


@check
def http_bodies_in_gzip_and_deflate_are_decoded(server, client):
    stream = Stream(server, BYTES)
    stream.put(body=gzip.compress(b"two ") + gzip.compress(b"members"), content_encoding="X-GZIP")
    for coding, compress in [("gzip", gzip.compress), ("deflate", zlib.compress), ("identity", bytes), ("utf-8", bytes)]:
        for value in VALUES:
            stream.post(compress(value), content_encoding=coding)
    stream.post(gzip.compress(bytes((4 << 20) + 1)), 413, content_encoding="gzip")
    for body in [b"plain", gzip.compress(b"x")[:-1], gzip.compress(b"x") + b"junk"]:
        true(b"decompressed" in stream.post(body, 400, content_encoding="gzip").body, "the cause")
    for coding in ["br", "zstd", "snappy", "gzip, gzip"]:
        has(stream.post(b"x", 415, content_encoding=coding), accept_encoding="gzip, deflate")
    true(client.read(stream.name) == [b"two members", *VALUES * 4], "the log has other values")


@check
def a_byte_order_mark_is_skipped_before_json_only(server, client):
    stream = Stream(server, JSON).having(BOM + b'[1, "a"]', BOM + b"{}")
    stream.post(BOM, 400)
    equal(client.read(stream.name), [b"1", b'"a"', b"{}"])
    equal(Stream(server).having(BOM + b"a").get().body, BOM + b"a")
    body = gzip.compress(BOM + b'{"record": {"value": "aGk="}}')
    written = web.ask(stream.port, "POST", "/", body, {"content-encoding": "gzip"}, stream.tls)
    equal(web.ask(stream.port, "GET", "/", BOM + written.body, tls=stream.tls).json()["record"]["value"], "aGk=")


if __name__ == "__main__":
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        node = workspace.server("--listen-http", "127.0.0.1:0").start()
        sys.exit(check.run(node, logclient.Client(node), only=sys.argv[1:]))
