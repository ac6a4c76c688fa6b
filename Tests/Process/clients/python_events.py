"""Histories, guards, tags and ids in the Python library.

    python_events.py [CHECK ...]
"""

import asyncio
import concurrent.futures
import pickle
import sys
from unittest import mock

import distlog
from distlog import Append, Client, Conflict, DistlogError, Guard, Record
from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients import pythonlibrary
from harness.clients.pythonlibrary import raises, values
from harness.kafka import kafkas, rawkafka
from harness.kafka.rawtransactions import Producer

check = checks.Checks()


def offsets(records: list[Record]) -> list[int]:
    return [record.offset for record in records]


@check
def a_history_is_the_same_with_and_without_an_index(_: kafkas.Cluster, client: Client) -> None:
    for log, index in ("indexed", True), ("scanned", False):
        client.create_log(log, index=index)
        client.produce(*(Record(b"v", b"abc"[n % 3:][:1], tags=["ü"] * (n % 4 == 0)) for n in range(12)), log=log)
        for options, expected, end in (
                ({"key": "a"}, [0, 3, 6, 9], 12), ({"keys": ["b", b"c"], "start": 7}, [7, 8, 10, 11], 12),
                ({"key": "b", "tag": "ü", "stop": 8}, [0, 1, 4, 7], 8), ({"tags": ["ü"], "backward": True}, [8, 4, 0], 12),
                ({"key": "a", "backward": True, "limit": 3}, [9, 6, 3], 12), ({"key": "a", "limit": 3}, [0, 3, 6], 7),
                ({"key": "a", "backward": True, "start": 1, "stop": 9}, [6, 3], 9), ({"key": "nobody"}, [], 12),
                ({"key": "a", "stop": 99}, [0, 3, 6, 9], 12)):
            for page in 2, 1000:
                with mock.patch("distlog.histories._PAGE_RECORDS", page):
                    history = client.history(log, **options)
                equal((offsets(history), history.guard.offset), (expected, end), f"{options} in {log}, pages of {page}")
        equal([(record.tags, record.log) for record in client.history(log, key="a", limit=2)], [(["ü"], log), ([], log)])
        for options, expected in ({"key": b"a"}, [3, 6, 9]), ({"tags": ["ü"], "keys": ["b"]}, [7, 8, 10]):
            equal(offsets(client.consume(distlog.Tail(3), log=log, stop="end", max_records=2, **options)), expected)
        equal(offsets(client.consume(distlog.Tail(99), log=log, stop="end", key=b"a")), [0, 3, 6, 9])


@check
def a_history_can_be_followed(_: kafkas.Cluster, client: Client) -> None:
    client.create_log("followed", index=True)
    client.produce(Record(b"old", b"a"), log="followed")
    history = client.history("followed", key="a")
    batches = client.batches(history.guard.offset, log="followed", keys=["a"], with_guard=True)
    for turn in range(2):
        client.produce(Record(b"other", b"b"), Record(b"new", b"a"), log="followed", guard=history.guard)
        equal(offsets(history := next(batches)), [2 + 2 * turn])
    batches.close()


@check
def a_guard_fails_with_its_own_error_and_the_producer_goes_on(_: kafkas.Cluster, client: Client) -> None:
    client.create_log("guarded", index=True)
    client.create_log("other", index=True)
    client.create_log("plain")
    alice, bob = Record(b"v", b"alice"), Record(b"v", b"bob", tags=["vip"])
    equal(client.produce(alice, log="guarded", guard=Guard(0)), 0)
    with mock.patch("distlog.writes.writers.Writer.identify", side_effect=AssertionError("a refusal has cost the producer id")):
        seen = pickle.loads(pickle.dumps(client.history("guarded", key="alice"))).guard
        equal(client.produce(bob, log="guarded", guard=[seen, Guard(0)]), 1)
        equal(client.produce(alice, log="guarded", guard=seen), 2)
        for guard, expected in (seen, (2, "key")), ([Guard(3), Guard(0, tags=["vip"])], (1, "tag")):
            error = raises(Conflict, lambda guard=guard: client.produce(alice, log="guarded", guard=guard))
            equal((error.offset, error.term, error.is_outcome_unknown), (*expected, False))
        both = Append("other", [alice], guard=Guard(0)), Append("guarded", [bob], guard=Guard(0))
        equal(raises(Conflict, lambda: client.produce_all(*both)).metadata["log"], "guarded")
        equal(client.produce_all(both[0], Append("guarded", [bob], guard=Guard(2))), [0, 3])
        raises(distlog.NotIndexed, lambda: client.produce(alice, log="plain", guard=Guard(0)), "--index on")
        client.delete_log("guarded")
        client.create_log("guarded", index=True)
        raises(distlog.GuardStale, lambda: client.produce(alice, log="guarded", guard=seen), "created again")
        equal(client.produce(alice, log="guarded"), 0)


@check
def an_id_is_stored_once_and_uses_no_sequence_number(_: kafkas.Cluster, client: Client) -> None:
    client.create_log("ids", index=True)
    client.create_log("beside")
    x, y, z = (Record(id.encode(), b"a", id=id) for id in "xyz")
    equal(client.produce(x, y, z, log="ids", guard=Guard(0)).is_duplicate, False)
    again = client.produce(x, y, z, log="ids", guard=Guard(0))
    equal((again, again.offsets, again.is_duplicate, again.ids_exist), (0, range(3), True, True))
    equal(client.produce(z, x, log="ids").places, [2, 0])
    equal(raises(Conflict, lambda: client.produce_all(Append("beside", ["new"]), Append("ids", [y]))).offset, 1)
    equal(raises(Conflict, lambda: client.produce("changed", log="ids", id="y")).offset, 1)
    equal(raises(DistlogError, lambda: client.produce(*[Record(b"", id="twice")] * 2, log="ids")).reason, "INVALID_ARGUMENT")
    equal([client.produce("new", log="ids", id="w") for _ in range(2)], [3, 3])
    stored = list(client.consume(log="ids", stop="end"))
    equal([record.id for record in stored], ["x", "y", "z", "w"])
    for write in (lambda: client.produce(x, log="beside"), lambda: client.produce("v", log="beside", id="x"),
                  lambda: client.produce_all(Append("beside", [x])), lambda: client.produce(x, log="ids", delay=1)):
        raises(DistlogError, write, "NOT_A_QUEUE")
    equal(client.produce(stored[0], log="beside"), 0, "a copy of a stored record is taken anywhere")


@check
def a_producer_drops_only_the_repeated_records(_: kafkas.Cluster, client: Client) -> None:
    client.create_log("sent", index=True)
    client.produce(Record(b"0", id="0"), Record(b"1", id="1"), log="sent")
    records = ["a", Record(b"0", id="0"), "b", "c", Record(b"2", id="2"), Record(b"2", id="2"), Record(b"changed", id="1"),
               Record(b"1", headers=[("Distlog-Id", b"1")]), *"defghijk"]
    producer = client.producer(log="sent", max_records=4, linger=0.1)
    with mock.patch("distlog.resolver.cluster.Cluster.open_stream", side_effect=AssertionError("ids need single calls")):
        futures = [producer.send(record) for record in records]
        raises(Conflict, producer.close)
    equal(futures.pop(6).exception().offset, 1)
    equal([future.result() for future in futures], [2, 0, 3, 4, 5, 5, 1, *range(6, 14)])
    equal(values(client, "sent"), list("01abc2defghijk"))


@check
def a_waiting_guard_or_history_stops_no_other_thread(cluster: kafkas.Cluster, client: Client) -> None:
    client.create_log("held", index=True)
    transaction = Producer(cluster.raw(), "held", "held")
    transaction.write(rawkafka.Record(b"v", b"alice"))
    with concurrent.futures.ThreadPoolExecutor(2) as pool, mock.patch.object(
            distlog.resolver.cluster.Cluster, "_attempt", autospec=True,
            side_effect=distlog.resolver.cluster.Cluster._attempt) as attempts:
        write = pool.submit(client.produce, Record(b"v", b"alice"), log="held", guard=Guard(0))
        read = pool.submit(client.history, "held", key="alice")
        within(HANG, lambda: all([call.args[2] for call in attempts.call_args_list].count(f"/log.v1.Log/{name}") > 1
                                 for name in ("Produce", "Consume")), "both calls have waited, and are repeated")
        equal(client.produce(Record(b"v", b"bob"), log="held", guard=Guard(0)), 1)
        true(not write.done() and not read.done(), "both wait for the transaction")
        equal(transaction.commit(), None)
        equal((raises(Conflict, write.result).offset, offsets(read.result())), (0, [0]))


@check
def tasks_that_race_count_without_a_gap(cluster: kafkas.Cluster, client: Client) -> None:
    client.create_log("race", index=True)

    async def count(shared: distlog.aio.Client) -> None:
        while len(history := await shared.history(key="n")) < 20:
            try:
                await shared.produce(Record(b"%d" % len(history), b"n"), guard=history.guard)
            except Conflict as conflict:
                true(conflict.offset >= len(history), "the conflict is with a record that the history lacks")

    async def race() -> None:
        async with pythonlibrary.client(cluster, distlog.aio.Client, log="race") as shared:
            await asyncio.gather(*(count(shared) for _ in range(4)))
    asyncio.run(race())
    equal(values(client, "race"), list(map(str, range(20))))


@check
def an_erasure_removes_a_history_and_makes_its_guard_stale(_: kafkas.Cluster, client: Client) -> None:
    client.create_log("people", index=True)
    client.produce(Record("1", key="alice"), Record("2", key="bob", tags=["vip"]), Record("3", key="alice"), log="people")
    guard: distlog.Guard = client.history("people", key="alice").guard
    equal((client.erase("people", tag="vip", dry_run=True).logs, client.erasures()), ({"people": 1}, []))
    result: distlog.ErasureResult = client.erase("people", key="alice")
    equal((result.records, result.unconfirmed, values(client, "people")), (2, [], ["2"]))
    raises(distlog.GuardStale, lambda: client.produce(Record("4", key="alice"), log="people", guard=guard), "erased")
    equal([(each.id, len(each.pending)) for each in client.erasures()], [(result.erasure.id, 3)])
    client.await_erasure(client.erase_deleted(now=True).erasure.id)
    equal(client.erasures(), [])


@check
def wrong_arguments_are_named(_: kafkas.Cluster, client: Client) -> None:
    for options, says in ({}, "a key or a tag"), ({"key": ""}, "empty"), ({"key": "a", "limit": 0}, "1 or more"):
        raises(ValueError, lambda options=options: client.history("any", **options), says)
    for options in {"keys": []}, {"tags": ()}, {"key": ""}, {"keys": iter([]), "tags": []}:
        for read in client.consume, client.batches:
            raises(ValueError, lambda read=read, options=options: list(read(stop="end", **options)), "the filter is empty")
    raises(TypeError, lambda: list(client.consume(key=0, stop="end")))
    raises(TypeError, lambda: client.history("any", keys="alice"), "is a list")
    raises(TypeError, lambda: Record(b"v", tags="vip"), "is a list")
    raises(ValueError, lambda: Record(b"v", id=""), "1 to 256 bytes")
    for guard in 0, distlog.History():
        raises(TypeError, lambda guard=guard: client.produce("v", guard=guard), "history.guard")


@check
def a_repeat_has_the_same_tags_and_headers_but_may_have_another_trace(_: kafkas.Cluster, client: Client) -> None:
    client.create_log("typed", index=True)

    def write(tags=("a", "b"), **headers):
        return client.produce(Record(b"", b"order", id="7", tags=list(tags), headers=headers), log="typed")
    write(type="Cancelled", at="1")
    trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
    true(write(("b", "a"), at="1", type="Cancelled", traceparent=trace).is_duplicate, "a repeat is no duplicate")
    raises(Conflict, lambda: write(("a",), type="Cancelled", at="1"))
    for headers in {"type": "Shipped", "at": "1"}, {"type": "Cancelled"}:
        error = raises(DistlogError, lambda headers=headers: write(**headers))
        equal((error.reason, isinstance(error, Conflict), error.is_outcome_unknown), ("ID_EXISTS", False, False))
    equal(client.produce("next", log="typed"), 1)
    for number, (first, second) in enumerate([([("baggage-count", b"1")], [("baggage-count", b"3")]),
                                              ([("step", b"a"), ("step", b"b")], [("step", b"b"), ("step", b"a")])]):
        client.produce(Record(b"", b"k", first), log="typed", id=f"pair{number}")
        raises(DistlogError, lambda n=number, h=second: client.produce(Record(b"", b"k", h), log="typed", id=f"pair{n}"),
               "ID_EXISTS")
    client.produce(Record(b"", b"k"), log="typed", id="empty")
    raises(Conflict, lambda: client.produce(Record.tombstone("k"), log="typed", id="empty"))


@check
def an_event_and_its_jobs_are_a_duplicate_while_the_queue_remembers_them(_: kafkas.Cluster, client: Client) -> None:
    client.create_log("signups", index=True)
    for queue, window in ("remembers", 3600), ("forgets", 0):
        client.create_queue(queue, id_window=window)

        def write(value="mail", queue=queue):
            return client.produce_all(Append("signups", [Record(b"", b"ada", id=queue)]),
                                      Append(queue, [Record(value, id="first"), Record("sms", id="second")]))
        first = write()
        raises(Conflict, lambda write=write: write("other"))
        for _ in "first", "second":
            with client.queue(queue) as worker:
                next(iter(worker)).done()
            if window:
                equal([(each.offsets, each.is_duplicate) for each in write()], [(each.offsets, True) for each in first])
            else:
                equal(raises(DistlogError, write).reason, "ID_EXISTS")


@check
def a_history_fails_beyond_the_logs_end_and_in_time_beside_a_transaction(cluster: kafkas.Cluster, client: Client) -> None:
    client.create_log("short", index=True)
    client.produce(Record(b"v", b"ada"), log="short")
    equal(client.history("short", key="ada", start=1).guard.offset, 1)
    for backward in False, True:
        raises(DistlogError, lambda b=backward: client.history("short", key="ada", start=20, backward=b), "OFFSET_OUT_OF_RANGE")
    transaction = Producer(cluster.raw(), "short", "short")
    transaction.write(rawkafka.Record(b"v", b"bob"))
    with pythonlibrary.client(cluster, timeout=3) as hurried:
        for backward in False, True:
            raises(DistlogError, lambda b=backward: hurried.history("short", key="ada", backward=b), "TRANSACTION_OPEN")
    cluster.client("consume", "short", "--key-filter", "ada", "--timeout", "3s", code=75, says='transaction "short" is open')
    equal(transaction.abort(), None)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace, pythonlibrary.client(cluster := kafkas.cluster(workspace), timeout=HANG) as client:
        sys.exit(check.run(cluster, client, only=sys.argv[1:]))
