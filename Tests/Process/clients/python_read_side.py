"""Narrowed reads, followers, snapshots, commands, filtered groups, waits, and the ids of outputs, in the Python library.

    python_read_side.py [CHECK ...]
"""

import asyncio
import concurrent.futures
import random
import sys
from unittest import mock

import distlog
from distlog import Conflict, DistlogError, Guard, GuardStale, Record
from distlog.codes import StatusCode
from harness import checks, servers
from harness.checks import HANG, equal, true
from harness.clients import pythonlibrary
from harness.clients.pythonlibrary import raises, values
from harness.kafka import kafkas

check = checks.Checks()


def offsets(records):
    return [record.offset for record in records]


def mixed(chance, count):
    return [Record(b"v", b"k%d" % chance.randrange(5), tags=chance.sample("abcd", chance.randrange(3))) for _ in range(count)]


def handled(client, group, log, **options):
    found = []
    client.group(group, log, stop="end", **options).run_batches(found.extend)
    return sorted((record.log, record.offset) for record in found)


@check
def with_tags_narrows_reads_histories_and_erasures(_cluster, client):
    records = mixed(random.Random(1), 3000)
    for log, index in ("narrow", True), ("narrow-scan", False):
        client.create_log(log, index=index)
        client.produce(*records, log=log)
        for keys, tags, required in (["k1"], [], ["a"]), (["k1"], ["b"], ["a", "c"]), ([], [], ["d", "a"]), (["k2"], [], ["z"]):
            right = [place for place, each in enumerate(records) if set(required) <= set(each.tags)
                     and (not keys or each.key.decode() in keys or set(tags) & set(each.tags))]
            terms = {"keys": keys, "tags": tags} if keys else {}
            with mock.patch("distlog.histories._PAGE_RECORDS", 50):
                equal(offsets(client.history(log, with_tags=required, **terms)), right)
                equal(offsets(client.history(log, with_tags=required, backward=True, **terms)), right[::-1])
            equal(offsets(client.consume(log=log, stop="end", with_tags=required, **terms)), right)
            equal(offsets(client.consume(distlog.Tail(3), log=log, stop="end", with_tags=required, **terms)), right[-3:])
        own = [place for place, each in enumerate(records) if each.key == b"k1"]
        equal(client.erase(log, key="k1", with_tags=["a"]).records, sum("a" in records[place].tags for place in own))
        equal(offsets(client.history(log, key="k1")), [place for place in own if "a" not in records[place].tags])


@check
def followers_get_what_a_full_scan_finds(_cluster, client):
    chance = random.Random(2)
    for log, settings in ("live", {"index": True}), ("live-scan", {}), ("live-topic", {"partitions": 3}):
        client.create_log(log, **settings)
        filters = [{"keys": [f"k{chance.randrange(5)}"], "tags": chance.sample("abcd", chance.randrange(2)),
                    "with_tags": chance.sample("abcd", chance.randrange(2))} for _ in range(12)]

        def follow(terms, log=log):
            found = []
            for record in client.consume(log=log, **{**terms, "keys": [*terms["keys"], "end"]}):
                if record.key == b"end":
                    return found
                found.append((record.log, record.offset))
        with concurrent.futures.ThreadPoolExecutor(len(filters)) as pool:
            running, way = [], {"partitioner": "murmur2"} if "partitions" in settings else {}
            for turn in range(120):
                if turn % 10 == 0:
                    running.append(pool.submit(follow, filters[len(running)]))
                client.produce(*mixed(chance, chance.choice([1, 1, 2, 300])), log=log, **way)
            client.produce(Record(b"", b"end", tags=list("abcd")), log=log, **way)
            everything = list(client.consume(log=log, stop="end"))
            for terms, follower in zip(filters, running, strict=True):
                equal(follower.result(HANG), [
                    (each.log, each.offset) for each in everything[:-1] if set(terms["with_tags"]) <= set(each.tags)
                    and (each.key.decode() in terms["keys"] or set(terms["tags"]) & set(each.tags))], f"{terms} in {log}")


@check
def a_snapshot_ends_with_its_own_records_and_not_with_those_of_others(_cluster, client):
    client.create_log("snap", index=True)
    client.produce(*(Record(b"v", key, tags=["even"] * (turn % 2 == 0)) for turn in range(6) for key in (b"ada", b"bob", b"eve")),
                   log="snap")
    with mock.patch("distlog.histories._PAGE_RECORDS", 2):
        saved = [client.history("snap", key="ada", with_tags=tags).guard.text for tags in ([], ["even"])]
        client.erase("snap", key="bob")
        client.produce(*(Record(b"new", b"ada", tags=tags) for tags in (["even"], [], ["even"])), log="snap")
        for text, right in (saved[1], [18, 20]), (saved[0], [18, 19, 20]):
            later = client.history("snap", start=Guard.from_text(text))
            equal(offsets(later), right)
        raises(DistlogError, lambda: client.history("snap", key="ada", start=Guard.from_text(saved[1])), "other keys or tags")
        client.erase("snap", key="eve")
        equal(client.history("snap", key="ada", start=later.guard), [])
    client.produce(Record(b"guarded", b"ada"), log="snap", guard=later.guard)
    raises(DistlogError, lambda: client.history("snap", key="eve", start=later.guard), "other keys or tags")
    client.erase("snap", offsets=[0])
    raises(GuardStale, lambda: client.history("snap", start=later.guard))
    fresh = client.history("snap", key="ada").guard
    client.delete_log("snap")
    client.create_log("snap", index=True)
    raises(GuardStale, lambda: client.history("snap", start=fresh))
    for guard in Guard(7), Guard(7, keys=(b"a.b",), tags=(b"\xff",)):
        equal(Guard.from_text(guard.text), guard)
    raises(ValueError, lambda: Guard.from_text(saved[0].rpartition(".")[0].replace("n6", "n")), "not the text of a guard")


@check
def a_snapshot_ends_if_compaction_has_removed_its_keys_tombstone(_cluster, client):
    client.create_log("cache", index=True, compact=True, compact_after_seconds=0.1, tombstone_retention_seconds=0.1)
    client.produce(Record(b"v", b"ada"), Record(b"v", b"bob"), log="cache")
    ada, bob = (client.history("cache", key=key).guard for key in ("ada", "bob"))
    client.produce(Record.tombstone("ada"), Record(b"v", b"eve"), log="cache")
    checks.within(HANG, lambda: not client.history("cache", key="ada"), "the tombstone expires")
    raises(GuardStale, lambda: client.history("cache", start=ada))
    equal(client.history("cache", start=bob), [])


@check
def commands_that_race_are_each_carried_out_once(cluster, client):
    client.create_log("counter", index=True)

    def count(number):
        return client.execute("counter", lambda history: [str(len(history)), "noted"], key="c", id=f"command-{number % 30}")
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        results = list(pool.map(count, sorted(range(60), key=lambda number: number % 30)))
    equal(values(client, "counter")[::2], [str(2 * number) for number in range(30)])
    equal(sum(result.is_duplicate for result in results), 30)
    equal([offsets(result) for result in results[::2]], [offsets(result) for result in results[1::2]])
    equal([(record.key, record.id) for record in results[0]], [(b"c", "command-0"), (b"c", "command-0#event-2")])
    equal(client.execute("counter", lambda _: None, key="c"), [])
    raises(ZeroDivisionError, lambda: client.execute("counter", lambda _: 1 / 0, key="c"))
    equal(raises(Conflict, lambda: client.execute("counter", lambda _: "x", key="other", id="command-1")).term, "id")
    calls = []

    def overtaken(_history):
        calls.append(client.produce(Record(b"rival", b"c"), log="counter"))
        return "late"
    raises(Conflict, lambda: client.execute("counter", overtaken, key="c", attempts=3))
    equal(len(calls), 3)

    async def decide(history):
        return str(len(history))

    async def main():
        async with pythonlibrary.client(cluster, distlog.aio.Client) as other:
            await asyncio.gather(*(other.execute("counter", decide, key="async") for _ in range(10)))
    asyncio.run(main())
    equal(values(client, "counter", key="async"), [str(number) for number in range(10)])


@check
def a_command_is_found_again_wherever_its_events_lie(_cluster, client):
    client.create_log("seats", index=True)
    for booked in [b"reserved"], []:
        equal([record.value for record in client.execute("seats", lambda seen: None if seen else "reserved", tag="seat")], booked)
    raises(ValueError, lambda: client.execute("seats", lambda _: "lost", keys=["a", "b"]), "would not see them")
    raises(ValueError, lambda: client.execute("seats", lambda _: Record(b"v", id="own"), key="a", id="named"), "of its own")
    equal([client.execute("seats", lambda _: "v", key="a", id=id).is_duplicate for id in ("order#2", "order")], [False, False])
    snapshot = client.history("seats", key="a").guard
    for unseen in {"start": snapshot}, {"key": "a", "with_tags": ["other"]}:
        for decide in lambda _: "differs", lambda _: None, lambda _: 1 / 0:
            repeated = client.execute("seats", decide, id="order", **unseen)
            equal((offsets(repeated), repeated.is_duplicate), ([2], True))
    client.commit("reader", 3, log="seats")
    client.await_offset(repeated, cursor="reader", timeout=0)


@check
def a_command_resends_after_an_unknown_outcome_and_decides_again_after_a_stale_guard(_cluster, client):
    client.create_log("doubt", index=True)
    produce, attempts, decide = client._client.produce, [], mock.Mock(side_effect=lambda _: str(random.random()))

    async def lossy(*records, **options):
        attempts.append(await produce(*records, **options))
        if len(attempts) < 3:
            raise DistlogError(StatusCode.ABORTED, "OUTCOME_UNKNOWN", "the response is lost")
        return attempts[-1]
    with mock.patch.object(client._client, "produce", lossy):
        result = client.execute("doubt", decide, key="a")
    equal((attempts, decide.call_count, offsets(result), result.is_duplicate), ([0, 0, 0], 1, [0], False))

    def erasing(history):
        if history:
            client.erase("doubt", key="a")
        return str(len(history))
    equal([record.value for record in client.execute("doubt", erasing, key="a")], [b"0"])


@check
def a_group_gets_only_the_records_of_its_tags(_cluster, client):
    records = mixed(random.Random(3), 2000)
    for log, settings in ("work", {"index": True}), ("work-scan", {}), ("work-topic", {"partitions": 2}):
        client.create_log(log, **settings)
        client.produce(*records, log=log, **{"partitioner": "murmur2"} if "partitions" in settings else {})
        right = sorted((each.log, each.offset) for each in client.consume(log=log, stop="end", tags=["a", "b"]))
        equal(client.create_group(log, log, tag_filter=["b", "a"]).options["tag_filter"], ["a", "b"])
        equal(len(found := handled(client, log, log)), len(right))
        equal([offset for _, offset in found], [offset for _, offset in right])
        equal(client.describe_group(log).lag, 0)
    raises(DistlogError, lambda: handled(client, "work", "work", tag_filter="a"), "tag")
    equal(client.create_group("rare", "work", tag_filter="nobody").lag, 0)


@check
def a_writer_waits_for_a_cursor_or_a_group_with_a_filter(_cluster, client):
    client.create_log("own", index=True)
    client.create_group("own", "own", tag_filter="mine")
    written = client.produce(Record(b"1", b"a", tags=["mine"]), Record(b"2", b"b", tags=["mine"]), log="own")
    for reader in {"cursor": "own"}, {"group": "own"}:
        raises(DistlogError, lambda each=reader: client.await_offset(written, log="own", timeout=0.05, **each), "has not passed")
        raises(DistlogError, lambda each=reader: client.await_offset(2, log="own", **each), "OFFSET_OUT_OF_RANGE")
    seen = {"cursor": [], "group": []}

    def read(kind, records):
        for record in records:
            if record.value == b"last":
                return
            seen[kind].append(record.offset)
    with concurrent.futures.ThreadPoolExecutor() as pool, client.group("own", "own") as member:
        pool.submit(read, "cursor", client.consume(log="own", cursor="own", tags=["mine"], commit_every=0.05))
        pool.submit(member.run, lambda work: read("group", [work]))
        try:
            for write in written, client.produce(Record(b"of others", b"c"), log="own"):
                for kind in seen:
                    client.await_offset(write, log="own", **{kind: "own"})
                    equal(sorted(seen[kind]), [0, 1], kind)
        finally:
            client.produce(Record(b"last", tags=["mine"]), log="own")
            member.stop()
    batches = client.batches(4, log="own", keys=["nobody"])
    client.produce("passes", log="own")
    equal((batch := next(batches), batch.next_offset), ([], 5))
    batches.close()


@check
def an_output_with_an_id_is_stored_once_and_a_conflicting_one_fails_its_record(_cluster, client):
    client.create_log("saga", index=True)
    client.produce(*(Record(b"placed", b"order-%d" % number, tags=["placed"]) for number in range(20)), log="saga")
    changed = set()

    def ship(work):
        work.produce("saga", Record(b"other" if work.key in changed else b"shipped", work.key), id=f"ship-{work.offset}")

    def run():
        client.group("saga", "saga", tag_filter="placed", stop="end", dead_letter_log="saga-failed", max_attempts=1).run(ship)
    run()
    changed.add(b"order-7")
    client.reset_group("saga", "earliest")
    with pythonlibrary.warnings():
        run()
    equal(values(client, "saga", 20), ["shipped"] * 20)
    equal([letter.key for letter in client.consume(log="saga-failed", stop="end")], [b"order-7"])

    client.create_log("saga-compacted", index=True, compact=True)
    with pythonlibrary.warnings() as said:
        client.group("misled", "saga", tag_filter="placed", stop="end", dead_letter_log="saga-failed", max_attempts=1).run(
            lambda work: work.produce("saga-compacted", Record(b"v", b"k"), id="i") if work.offset == 0 else None)
    true(any("is compacted" in line for line in said), said)

    client.create_queue("saga-jobs", max_attempts=1)
    client.produce("same", "same", "differs", log="saga-jobs")
    with client.queue("saga-jobs") as worker, concurrent.futures.ThreadPoolExecutor() as pool, pythonlibrary.warnings():
        pool.submit(worker.run, lambda job: job.produce("saga", job.value, id="of-a-job"))
        try:
            checks.within(HANG, lambda: client.jobs("saga-jobs"), "a job is dead")
        finally:
            worker.stop()
    equal((values(client, "saga", 40), [job.offset for job in client.jobs("saga-jobs")]), (["same"], [2]))
    true("id" in client.jobs("saga-jobs")[0].error, "the error names the id")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace, pythonlibrary.client(cluster := kafkas.cluster(workspace), timeout=HANG) as client:
        sys.exit(check.run(cluster, client, only=sys.argv[1:]))
