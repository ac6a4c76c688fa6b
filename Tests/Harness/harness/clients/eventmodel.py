"""Writes events to a log, and compares a server's histories and verdicts with what was written."""

from grpc import StatusCode as Code

from harness.checks import HANG, equal
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2 as pb
from harness.storage.packedlogs import noise

KEYS, TAGS = 50, 7


def event(number):
    """The event of this offset. 800 of them take about 1 MiB."""
    headers = [pb.Header(name="distlog-tag", value=b"t%d" % (number % TAGS)), pb.Header(name="distlog-id", value=b"%d" % number)]
    return pb.Record(key=b"k%d" % (number % KEYS), value=noise(1300, number), headers=headers)


def write(node, log, *records, guard=None):
    return Client(node).log.Produce(pb.ProduceRequest(log=log, records=records, guards=[guard] if guard else []), timeout=HANG)


def fill(node, log, offsets):
    for first in offsets[::200]:
        equal(write(node, log, *map(event, range(first, min(first + 200, offsets.stop)))).offset, first)


def history(node, log, **fields):
    """The offsets and values of a history, and its last guard."""
    answers = list(Client(node).stream(**{"log": log, "start": pb.START_EARLIEST, "stop": pb.STOP_END, "max_records": 1000,
                                          "with_guard": True, **fields}))
    return [(record.offset, record.value) for answer in answers for record in answer.records], answers[-1].guard


def compare(node, log, count):
    """Checks a log whose first `count` records are the events. Stores nothing."""
    of_key, of_tag = range(7, count, KEYS), range(3, count, TAGS)
    # Guards come first, so that they meet an index that is incomplete or damaged.
    for guard, offset in [(pb.Guard(keys=[b"k7"]), 7), (pb.Guard(keys=[b"k7"], offset=of_key[-2] + 1), of_key[-1]),
                          (pb.Guard(tags=[b"t3"], offset=of_tag[20]), of_tag[20])]:
        expect(lambda guard=guard: write(node, log, pb.Record(key=b"never"), guard=guard), Code.ABORTED, "CONFLICT",
               {"offset": str(offset)})
    repeated = [0, count // 2, count - 1]
    answer = write(node, log, *map(event, repeated))
    equal((answer.ids_exist, list(answer.record_offsets)), (True, repeated), f"the ids on {node.id}")
    for fields, right in [({"keys": [b"k7"]}, of_key), ({"tags": [b"t3"], "backward": True, "limit": 30}, of_tag[::-1][:30]),
                          ({"keys": [b"k7"], "start": pb.START_TAIL, "offset": 3}, of_key[-3:]), ({"keys": [b"never"]}, [])]:
        equal(history(node, log, **fields)[0], [(offset, event(offset).value) for offset in right], f"{fields} on {node.id}")
