"""Guards and ids in indexed logs, through a leader and through its followers.

    guards.py [CHECK ...]
"""

# test:

import concurrent.futures
import functools
import json
import sys

import grpc
from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import HANG, equal, true
from harness.clients import web
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas
from harness.kafka.rawkafka import Record
from harness.kafka.rawtransactions import Producer
from harness.workers.groupcalls import invalid, refused

check = checks.Checks()


def event(key, value=b"v", *, tags=(), ids=()):
    headers = [("distlog-tag", tag) for tag in tags] + [("Distlog-Id", each) for each in ids]
    return pb.Record(key=key, value=value, headers=[pb.Header(name=name, value=text) for name, text in headers])


def request(log, *records, since=None, **fields):
    """`since` is the offset of a guard on the keys of the records."""
    guards = {} if since is None else {"guards": [pb.Guard(offset=since)]}
    return pb.ProduceRequest(log=log, records=records, **guards, **fields)


def write(client, log, *records, **fields):
    return client.log.Produce(request(log, *records, **fields), timeout=HANG)


def conflict(call, offset, term):
    info = expect(call, Code.ABORTED).info
    equal((info.reason, info.metadata["offset"], info.metadata["term"]), ("CONFLICT", str(offset), term))


def stale(call, cause):
    info = expect(call, Code.FAILED_PRECONDITION).info
    equal((info.reason, info.metadata["cause"]), ("GUARD_STALE", cause))


def history(client, log, key):
    answers = list(client.stream(log=log, keys=[key], start=pb.START_EARLIEST, stop=pb.STOP_END, with_guard=True))
    return [record.value for answer in answers for record in answer.records], answers[-1].guard


def through_both(test):
    """Runs a check with a client of the leader, and with one of a follower. Each gets a word for the names of its logs."""

    @functools.wraps(test)
    def run(cluster):
        leader = cluster.leader()
        test(cluster, "led", Client(leader))
        test(cluster, "followed", Client(next(node for node in cluster.nodes if node is not leader)))

    return run


@check
@through_both
def a_guard_concerns_only_its_own_terms(_, log, client):
    client.create(log, index=pb.TOGGLE_ON)
    equal(write(client, log, event(b"alice"), since=0).offset, 0)
    equal(write(client, log, event(b"bob", tags=[b"vip"]), since=0).offset, 1)
    conflict(lambda: write(client, log, event(b"alice"), since=0), 0, "key")
    equal(write(client, log, event(b"alice"), since=1).offset, 2)
    conflict(lambda: write(client, log, event(b"carol"), event(b"bob"), since=1), 1, "key")
    conflict(lambda: write(client, log, event(b"carol"), guards=[pb.Guard(tags=[b"vip"])]), 1, "tag")
    two = [pb.Guard(keys=[b"bob"], offset=2), pb.Guard(keys=[b"alice"], offset=2)]
    conflict(lambda: write(client, log, event(b"carol"), guards=two), 2, "key")
    equal(write(client, log, event(b"carol"), guards=[pb.Guard(keys=[b"vip"], tags=[b"alice"])]).offset, 3)
    refused(lambda: write(client, log, event(b"dave"), since=5), "OFFSET_OUT_OF_RANGE", Code.OUT_OF_RANGE)
    equal(write(client, log, event(b"dave"), since=4).offset, 4)


@check
def of_writers_that_race_one_wins_and_others_never_conflict(cluster):
    clients = [Client(node) for node in cluster.nodes]
    clients[0].create("race", index=pb.TOGGLE_ON)
    for client in clients:
        client.read("race")

    def count_up(number):
        """Each value is the length of the history that its writer has seen."""
        client, own = clients[number % 3], b"own-%d" % number
        for turn in range(5):
            write(client, "race", event(own), guards=[history(client, "race", own)[1]])
            while True:
                seen, guard = history(client, "race", b"shared")
                try:
                    write(client, "race", event(b"shared", b"%d" % len(seen), ids=[b"%d-%d" % (number, turn)]), guards=[guard])
                    break
                except grpc.RpcError as error:
                    equal(error.code(), Code.ABORTED, error.details())

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(count_up, range(6)))
    equal(history(clients[1], "race", b"shared")[0], [b"%d" % n for n in range(30)])


@check
@through_both
def a_repeat_is_no_conflict_and_a_conflict_uses_no_sequence_number(_, name, client):
    log = f"repeat-{name}"
    client.create(log, index=pb.TOGGLE_ON)
    stamp = {"producer_id": rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest(), timeout=HANG).producer_id}
    for is_repeat in False, True:
        answer = write(client, log, event(b"a", ids=[b"1"]), since=0, sequence=0, **stamp)
        equal((answer.offset, answer.duplicate, answer.ids_exist), (0, is_repeat, False))
    conflict(lambda: write(client, log, event(b"a"), since=0, sequence=1, **stamp), 0, "key")
    true(write(client, log, event(b"a", ids=[b"1"]), sequence=1, **stamp).ids_exist, "the id exists")
    answer = write(client, log, event(b"b"), since=0, sequence=1, **stamp)
    equal((answer.offset, answer.duplicate), (1, False))


@check
@through_both
def an_id_is_stored_once(_, name, client):
    log = f"ids-{name}"
    client.create(log, index=pb.TOGGLE_ON)
    first, second = event(b"a", b"1", ids=[b"x"]), event(b"b", b"2", ids=[b"y"])
    write(client, log, event(b"other"))
    write(client, log, event(b"plain"), first, second, since=0)
    answer = write(client, log, event(b"plain"), first, second, since=0)
    equal((answer.duplicate, answer.ids_exist, list(answer.record_offsets)), (True, True, [1, 2, 3]))
    equal(list(write(client, log, second, first).record_offsets), [3, 2])
    conflict(lambda: write(client, log, event(b"a", b"changed", ids=[b"x"])), 2, "id")
    conflict(lambda: write(client, log, first, event(b"c", b"2", ids=[b"y"])), 3, "id")
    conflict(lambda: write(client, log, first, event(b"c", ids=[b"new"])), 2, "id")
    invalid(lambda: write(client, log, event(b"c", ids=[b"z"]), event(b"d", ids=[b"z"])), "the same id")
    many = [event(b"k", ids=[b"%d" % n]) for n in range(500)]
    equal([write(client, log, *many).ids_exist for _ in range(2)], [False, True])
    client.truncate(log, 3)
    equal(write(client, log, first).offset, 504, "an id is free when its record is gone")
    client.create(f"{log}-plain")
    equal([write(client, f"{log}-plain", first).offset for _ in range(2)], [0, 1])


@check
@through_both
def a_duplicate_has_no_record_that_is_not_stored(_, name, client):
    log, plain, empty = (f"{log}-{name}" for log in ("mixed", "beside", "empty"))
    client.create(log, index=pb.TOGGLE_ON)
    client.create(plain)
    client.create(empty)
    named, old, new = event(b"a", ids=[b"x"]), event(b"b"), event(b"b", b"new")
    write(client, plain, new)
    whole = request(log, old, named, old), request(plain, old, named), request("", old)
    stored = [list(range(answer.offset, answer.last_offset + 1)) for answer in client.produce_all(*whole)]
    write(client, plain, new)
    equal([list(answer.record_offsets) for answer in client.produce_all(*whole)], stored)
    for records in (new, named), (named, new), (old, old, named), (named, old, old), (named, event(b"a")):
        conflict(lambda records=records: write(client, log, *records), 1, "id")
    for other in request(plain, new), request(plain, old, event(b"a")), request("", new), request(empty, old):
        conflict(lambda other=other: client.produce_all(other, request(log, named)), 1, "id")
    client.truncate(log, 1)
    # The read makes a follower apply the truncation. Before, it finds the whole write, and rightly calls it stored.
    equal(len(client.read(log)), 2)
    equal(expect(lambda: write(client, log, old, named), Code.ALREADY_EXISTS).info.reason, "ID_EXISTS")
    equal(list(write(client, log, named, old).record_offsets), [1, 2])


@check
@through_both
def ids_that_were_just_acknowledged_are_no_conflict(_, name, client):
    log = f"fresh-{name}"
    client.create(log, index=pb.TOGGLE_ON)
    records = [event(b"a", ids=[b"%d" % n]) for n in range(30)]
    for count, record in enumerate(records, 1):
        write(client, log, record)
        equal(list(write(client, log, *records[:count]).record_offsets), list(range(count)))


@check
@through_both
def an_atomic_append_is_guarded_as_a_whole(_, name, client):
    one, two, plain = (f"{log}-{name}" for log in ("one", "two", "unindexed"))
    client.create(one, index=pb.TOGGLE_ON)
    client.create(two, index=pb.TOGGLE_ON)
    client.create(plain)
    whole = request(one, event(b"a"), since=0), request(two, event(b"b", ids=[b"x"]), since=0), request(plain, event(b"c"))
    equal([[answer.ids_exist for answer in client.produce_all(*whole)] for _ in range(2)], [[False] * 3, [True] * 3])
    conflict(lambda: client.produce_all(request(one, event(b"new"), since=0), request(two, event(b"b"), since=0)), 0, "key")
    refused(lambda: client.produce_all(request(one, event(b"new")), request(plain, event(b"new"), since=0)),
            "NOT_INDEXED", Code.FAILED_PRECONDITION)
    equal([len(client.read(log)) for log in (one, two, plain)], [1, 1, 1])


@check
@through_both
def a_guard_is_stale_if_a_record_that_it_has_not_seen_may_be_gone(_, name, client):
    log = f"stale-{name}"
    client.create(log, index=pb.TOGGLE_ON)
    of_empty_log = history(client, log, b"a")[1]
    write(client, log, event(b"a"), event(b"a"), event(b"b"))
    client.truncate(log, 2)
    stale(lambda: write(client, log, event(b"a"), since=1), "removed")
    stale(lambda: write(client, log, event(b"a"), guards=[of_empty_log]), "removed")
    equal(write(client, log, event(b"a"), since=0).offset, 3)
    guard = history(client, log, b"a")[1]
    stale(lambda: write(client, log, event(b"a"), guards=[pb.Guard(offset=4, history=guard.history + 1)]), "restored")
    client.delete(log)
    client.create(log, index=pb.TOGGLE_ON)
    stale(lambda: write(client, log, event(b"a"), guards=[guard]), "recreated")


@check
@through_both
def records_from_before_the_index_and_from_kafka_count(cluster, name, client):
    log = f"late-{name}"
    client.create(log)
    write(client, log, *(event(b"k%d" % n, ids=[b"%d" % n]) for n in range(5000)))
    refused(lambda: write(client, log, event(b"k7"), since=0), "NOT_INDEXED", Code.FAILED_PRECONDITION)
    client.update(log, index=pb.TOGGLE_ON)
    conflict(lambda: write(client, log, event(b"k4999"), since=0), 4999, "key")
    true(write(client, log, event(b"k7", ids=[b"7"])).ids_exist, "the id exists")
    producer = Producer(cluster.raw(), log, log)
    for key, end in (b"aborted", producer.abort), (b"committed", producer.commit):
        producer.write(Record(b"v", key))
        waiting = client.log.Produce.future(request(log, event(key), since=0), timeout=HANG)
        write(client, log, event(b"beside-" + key), since=0)
        true(not waiting.done(), "a guard waits for an open transaction that has its key")
        equal(end(), None)
        if key == b"aborted":
            equal(waiting.result().offset, 5002)
        else:
            conflict(waiting.result, 5003, "key")


@check
def a_new_leader_knows_what_the_last_one_has_stored(cluster):
    client = Client(cluster.nodes[0])
    client.create("moved", index=pb.TOGGLE_ON)
    for number, node in enumerate(cluster.nodes):
        write(client, "moved", event(b"a"), since=number)
        cluster.lead(node)
        conflict(lambda number=number: write(client, "moved", event(b"a"), since=number), number, "key")


@check
def what_cannot_be_checked_is_refused(cluster):
    client = Client(cluster.leader())
    client.create("strict", index=pb.TOGGLE_ON)
    client.create("compacted", index=pb.TOGGLE_ON, compact=pb.TOGGLE_ON)
    invalid(lambda: list(client.log.ProduceStream(iter([request("strict", event(b"a"), since=0)]))),
            "only Produce and ProduceAll")
    invalid(lambda: list(client.log.ProduceStream(iter([request("strict", event(b"a", ids=[b"x"]))]))), "not on ProduceStream")
    invalid(lambda: write(client, "strict", event(b""), since=0), "no record has a key")
    invalid(lambda: write(client, "strict", *(event(b"%d" % n) for n in range(257)), since=0), "256")
    invalid(lambda: write(client, "strict", event(b"a"), guards=[pb.Guard()] * 257), "256")
    invalid(lambda: write(client, "strict", event(b"a"), event(b"a", tags=[b"%d" % n for n in range(9)])), "records[1].headers")
    invalid(lambda: write(client, "strict", event(b"a", ids=[b"x", b"y"])), "more than one")
    invalid(lambda: write(client, "compacted", event(b"a", tags=[b"t"])), "is compacted")
    refused(lambda: write(client, "", event(b"a"), since=0), "NOT_INDEXED", Code.FAILED_PRECONDITION)
    equal([client.offsets(log) for log in ("strict", "compacted")], [(0, 0)] * 2)
    equal(write(client, "compacted", event(b"a"), since=0).offset, 0)


@check
def a_guard_needs_the_right_to_read_and_an_id_does_not(cluster):
    Client(cluster.leader()).create("private", index=pb.TOGGLE_ON)
    for node in cluster.nodes:
        writer = Client(node, "nobody")
        for call in (lambda writer=writer: write(writer, "private", event(b"a"), since=0),
                     lambda writer=writer: writer.produce_all(request("private", event(b"a"), since=0))):
            equal(expect(call, Code.PERMISSION_DENIED).info.metadata["action"], "consume")
        equal(write(writer, "private", event(b"a", ids=[b"x"])).offset, 0)


@check
def an_id_works_over_http(cluster):
    Client(cluster.leader()).create("posted", index=pb.TOGGLE_ON)

    def post(value):
        body = json.dumps({"key": "a", "headers": {"distlog-id": "x"}, "value": value})
        return web.ask(cluster.leader().http_port, "POST", "/v1/records/posted", body, tls=cluster.tls())

    stored = {"offset": 0, "nextOffset": 1}
    repeated = {**stored, "duplicate": True, "records": [{"partition": 0, "offset": 0}]}
    equal([json.loads(post(1).body) for _ in range(2)], [stored, repeated])
    equal(post(2).status, 409)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, rules="p, nobody, private, produce\n"), only=sys.argv[1:]))
