"""Calls and records for the tests of erasure."""

import hashlib

from harness.checks import HANG, equal, within
from harness.clients.stubs import log_pb2 as pb
from harness.storage import remnants


def secret(*names):
    """Bytes that occur nowhere else, and of which no compressor shares a part with another secret."""
    return hashlib.sha256(repr(names).encode()).hexdigest()[:24].encode()


def event(key, value, *tags):
    return pb.Record(key=key, value=value, headers=[pb.Header(name="distlog-tag", value=tag) for tag in tags])


def write(client, log, *records, **fields):
    return client.log.Produce(pb.ProduceRequest(log=log, records=records, **fields), timeout=HANG)


def stored(client, log, **fields):
    """The offset, key and value of each record."""
    answers = client.stream(log=log, start=pb.START_EARLIEST, stop=pb.STOP_END, **fields)
    return [(record.offset, record.key, record.value) for answer in answers for record in answer.records]


def erase(client, log="", **fields):
    return client.logs.Erase(pb.EraseRequest(log=log, **fields), timeout=HANG)


def open_erasures(client, **fields):
    return list(client.logs.ListErasures(pb.ListErasuresRequest(**fields), timeout=HANG).erasures)


def pending(client, erasure):
    """What each server waits for, with "" for the bucket; None before the sweep."""
    found = open_erasures(client, id=erasure.id)
    equal(len(found), 1, "number of open erasures with this id")
    return {holder.server: holder.detail for holder in found[0].pending} if found[0].is_sweeping else None


def await_pending(client, erasure, server, words):
    """Waits until only this server is left, for a cause with these words."""
    within(60, lambda: (found := pending(client, erasure)) and list(found) == [server] and words in found[server],
           f"only {server!r} is pending with {words!r}")


def await_finish(client):
    within(90, lambda: not open_erasures(client), "the erasures are finished")


def expect_on(nodes, words, present):
    """Each server's folder must have all the words, or else none, and its log none."""
    for node in nodes:
        found = remnants.in_folder(words, node.data)
        if present:
            equal(remnants.words_in(found), set(words), f"the words on {node.id}")
        else:
            equal(found, {}, f"the words on {node.id}")
        equal(remnants.find(words, node.log().encode()), set(), f"the words in the log of {node.id}")
