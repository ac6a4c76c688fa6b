"""Produce requests that take long to parse."""

from harness.clients import rawgrpc
from harness.clients.stubs import log_pb2 as pb

PRODUCE = "/log.v1.Log/Produce"
UNKNOWN_FIELD = b"\x80\x7d\x00"


def request(records, headers, name="h", value=b"", **fields):
    record = pb.Record(value=value, headers=[pb.Header(name=name)] * headers)
    one = pb.ProduceRequest(records=[record]).SerializeToString()
    return one * records + pb.ProduceRequest(**fields).SerializeToString() + UNKNOWN_FIELD


def send_all_but_the_end(connection, requests):
    """Begins a call for each request. Returns their streams, and the few bytes that complete them all."""
    streams, rest = [], b""
    for body in map(rawgrpc.message, requests):
        streams.append(connection.open(PRODUCE))
        connection.data_in_windows(streams[-1], body[:-1], end=False)
        rest += rawgrpc.frame(rawgrpc.DATA, rawgrpc.END_STREAM, streams[-1], body[-1:])
    connection.settle()
    return streams, rest
