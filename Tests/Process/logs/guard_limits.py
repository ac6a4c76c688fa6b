"""Guards and histories cost a server no more than their limits allow, and one client does not shut out the others.

    guard_limits.py [CHECK ...]
"""

# ci:

import contextlib
import queue
import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import HANG, equal, true
from harness.clients.eventmodel import history
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2 as pb
from harness.kafka import kafkas
from harness.kafka.rawkafka import Record
from harness.kafka.rawtransactions import Producer
from harness.measuring.folderloads import peak_mib
from harness.workers.groupcalls import invalid

check = checks.Checks()


def indexed(cluster, *logs):
    client = Client(cluster.leader())
    for log in logs:
        client.create(log, index=pb.TOGGLE_ON)
    return client


def request(log, key, *guards, **fields):
    return pb.ProduceRequest(log=log, record=pb.Record(key=key, **fields), guards=guards)


@contextlib.contextmanager
def little_memory(cluster):
    before = peak_mib(cluster)
    yield
    true((growth := peak_mib(cluster) - before) < 40, f"the server's memory has grown by {growth:.0f} MiB")


@check
def a_guard_with_a_million_keys_is_refused_before_it_is_decoded(cluster):
    client = indexed(cluster, "million")
    with little_memory(cluster):
        invalid(lambda: client.log.Produce(request("million", b"a", pb.Guard(keys=[b"k"] * 1_300_000)), timeout=HANG), "256")
    client.produce("million", b"first")
    most = [history(cluster.leader(), "million", keys=[b"a"])[1]] * 256
    equal(client.log.Produce(request("million", b"a", *most), timeout=HANG).offset, 1)


@check
def the_guards_of_an_atomic_append_share_one_limit(cluster):
    client = indexed(cluster, "one", "two")
    half = pb.Guard(keys=[b"%d" % n for n in range(128)])
    invalid(lambda: client.produce_all(request("one", b"a", half), request("two", b"a", half, pb.Guard())), "256")
    equal([answer.offset for answer in client.produce_all(request("one", b"a", half), request("two", b"a", half))], [0, 0])


@check
def a_large_guard_in_each_message_of_a_history_does_not_pile_up(cluster):
    client = indexed(cluster, "repeated")
    client.log.Produce(pb.ProduceRequest(log="repeated", records=[pb.Record(key=b"a")] * 1500), timeout=HANG)
    with little_memory(cluster):
        answers = client.stream(log="repeated", keys=[b"a", b"x" * 60_000], stop=pb.STOP_END, max_records=1, with_guard=True)
        equal([answer.record.offset for answer in answers if answer.HasField("record")], list(range(1500)))


@check
def waiting_guards_have_a_limit_that_leaves_room_for_others(cluster):
    client, done = indexed(cluster, "waiting"), queue.Queue()
    client.create("plain")
    producer = Producer(cluster.raw(), "waiting").write(Record(b"v", b"open"))
    large = request("waiting", b"a", pb.Guard(keys=[b"open", *(bytes([n]) * 64_000 for n in range(30))]))
    calls = [client.log.Produce.future(large, timeout=HANG) for _ in range(40)]
    for call in calls:
        call.add_done_callback(done.put)
    expect(done.get(timeout=HANG).result, Code.RESOURCE_EXHAUSTED, "RATE_LIMITED")
    # The name of this header is as long as distlog-id.
    client.log.Produce(request("plain", b"a", headers=[pb.Header(name="event-type", value=b"x")]), timeout=HANG)
    Client(cluster.leader(), "nobody").log.Produce(request("waiting", b"b", pb.Guard()), timeout=HANG)
    equal(producer.commit(), None)
    true(all(call.exception() for call in calls), "none of the waiting writes is stored")
    equal(client.log.Produce(request("waiting", b"a", pb.Guard()), timeout=HANG).offset, 2)


if __name__ == "__main__":
    checks.give_up_after(300)
    rules = "p, nobody, waiting, produce\np, nobody, waiting, consume\n"
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, "--node-event-loops", "1", count=1, rules=rules), only=sys.argv[1:]))
