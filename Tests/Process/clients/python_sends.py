"""A Python consumer commits no record before the copies that its loop has sent are stored.

    python_sends.py [CHECK ...]
"""

import asyncio
import concurrent.futures
import contextlib
import functools
import sys
import threading

import distlog
from distlog import DistlogError, Record
from harness import checks, servers
from harness.checks import equal, true
from harness.clients.pythonlibrary import connect, patient, raises, values
from harness.links.slowlink import SlowLink
from harness.operations import sites
from harness.workers.pythonmembers import LONG, prepare, state

check = checks.Checks()
REFUSED = "INVALID_ARGUMENT"


def copy_of(record):
    """The servers refuse the copy of "b", for its time."""
    return Record(record.value, timestamp=2**62 if record.value == b"b" else 0)


@contextlib.contextmanager
def copier(client, name):
    """A producer whose own error at its end does not hide the consumer's."""
    producer = client.producer(log=f"out-{name}")
    try:
        yield producer
    finally:
        with contextlib.suppress(DistlogError):
            producer.close()


def position(client, name):
    return client.cursor("c", log=name).next_offset


@check
def a_cursor_stops_at_the_record_whose_copy_has_failed(_, client):
    def copy(name, **options):
        with copier(client, name) as producer:
            for record in client.consume(log=name, cursor="c", **options):
                producer.send(copy_of(record))
    for name, options in {"ends": {"stop": "end"}, "follows": {"commit_every": 0.01}, "whole": {"all_partitions": True}}.items():
        prepare(client, name, "abc")
        raises(DistlogError, lambda name=name, options=options: copy(name, **options), REFUSED)
        equal(position(client, name), 1, name)
    prepare(client, "stopped", "ac")
    client.close_log("out-stopped")
    raises(DistlogError, lambda: copy("stopped", stop="end"), "LOG_CLOSED")
    equal(position(client, "stopped"), 0)


@check
def a_send_through_a_thread_pool_counts_for_its_record(_, client):
    def copy(name):
        may_begin = threading.Event()
        with copier(client, name) as producer, concurrent.futures.ThreadPoolExecutor(1) as pool:
            if name == "queued":  # no copy is sent before the loop has had its last record
                pool.submit(may_begin.wait, LONG)
            for record in client.consume(log=name, cursor="c", stop="end"):
                task = pool.submit(producer.send, copy_of(record))
                if name == "awaited":
                    task.result()
                if record.value == b"c":  # later than the first time that a commit looks at what it waits for
                    threading.Timer(2.5, may_begin.set).start()
    for name in "awaited", "queued":
        prepare(client, name, "abc")
        raises(DistlogError, lambda name=name: copy(name), REFUSED)
        equal(position(client, name), 1, name)


@check
def an_error_that_the_loop_has_seen_or_not_caused_holds_no_cursor(_, client):
    def beside(producer, record):
        thread = threading.Thread(target=producer.send, args=[copy_of(record)])
        thread.start()
        thread.join()
    ways = {"result": lambda producer, record: producer.send(copy_of(record)).result(),
            "callback": lambda producer, record: producer.send(copy_of(record)).add_done_callback(lambda sent: sent.exception()),
            "flush": lambda producer, record: (producer.send(copy_of(record)), record.value == b"c" and producer.flush()),
            "beside": beside}
    for name, send in ways.items():
        prepare(client, name, "abbc")
        with copier(client, name) as producer:
            for record in client.consume(log=name, cursor="c", stop="end", commit_every=3600):
                with contextlib.suppress(DistlogError):
                    send(producer, record)
        equal((position(client, name), values(client, f"out-{name}")), (4, ["a", "c"]), name)


@check
def an_error_that_ends_the_loop_at_a_later_record_holds_the_cursor(server, client):
    def copy(name, look):
        sent = []
        with copier(client, name) as producer, contextlib.closing(
                client.consume(log=name, cursor="c", stop="end", commit_every=3600)) as records:
            for record in records:
                sent.append(producer.send(copy_of(record)))
                if record.value == b"d":
                    look(producer, sent)

    async def leave(name):
        """The producer's `with` ends before the loop's generator does."""
        async with (connect(server, kind=distlog.aio.Client) as other,
                    contextlib.aclosing(other.consume(log=name, cursor="c", commit_every=3600)) as records,
                    other.producer(log=f"out-{name}") as producer):
            async for record in records:
                await producer.send(copy_of(record))
                if record.value == b"d":
                    break
    ways = {"flushes": lambda name: copy(name, lambda producer, _: producer.flush()),
            "asks": lambda name: copy(name, lambda _, sent: sent[1].result()),
            "leaves": lambda name: asyncio.run(leave(name))}
    for name, run in ways.items():
        prepare(client, name, "abcde")
        raises(DistlogError, functools.partial(run, name), REFUSED)
        equal(position(client, name), 1, name)


@check
def sends_count_if_another_task_fetches_the_records(server, client):
    async def copy(name, records_of):
        """As with `asyncio.wait_for(anext(records), ...)` before Python 3.12."""
        async with connect(server, kind=distlog.aio.Client) as other:
            producer, records = other.producer(log=f"out-{name}"), aiter(records_of(other))
            try:
                while record := await asyncio.ensure_future(anext(records, None)):
                    await producer.send(copy_of(record))
            finally:
                with contextlib.suppress(DistlogError):
                    await producer.close()
    prepare(client, name := "fetched", "abc")
    for records_of in (lambda other: other.consume(log=name, cursor="c", stop="end"),
                       lambda other: other.group(name, name, stop="end")):
        raises(DistlogError, lambda records_of=records_of: asyncio.run(copy(name, records_of)), REFUSED)
    equal((position(client, name), client.describe_group(name).slots[0].position), (1, 1))


@check
def a_commit_waits_for_the_producer_of_another_client(server, client):
    prepare(client, "slow", "a")
    link = SlowLink(server, round_trip=0.2)

    def copy(records):
        for record in records:
            sent = producer.send(record.value)
        return sent.done()
    with connect(server, link, timeout=LONG) as far, far.producer(log="out-slow") as producer:
        far.produce("connects", log="out-slow")
        true(copy(client.consume(log="slow", cursor="c", stop="end")), "the cursor's loop has waited")
        true(copy(client.group("slow", "slow", stop="end")), "the group's loop has waited")
    equal((position(client, "slow"), state(client, "slow")), (1, ("connectsaa", 1, 0)))


@check
def the_same_holds_for_asyncio(server, client):
    async def ignore(producer, record):
        await producer.send(copy_of(record))

    async def in_task(producer, record):
        await asyncio.create_task(producer.send(copy_of(record)))

    async def give_up(producer, record):
        (await producer.send(copy_of(record))).cancel()

    async def wait(producer, record):
        await (await producer.send(copy_of(record)))

    async def wait_late(producer, record):
        await asyncio.wait([sent := await producer.send(copy_of(record))])
        await sent

    async def call_back(producer, record):
        (await producer.send(copy_of(record))).add_done_callback(lambda sent: sent.exception())

    async def flush(producer, record):
        await producer.send(copy_of(record))
        await producer.flush()

    async def copy(name, send, records_of):
        """Returns the reason of the consumer's error, if any."""
        other = connect(server, kind=distlog.aio.Client)
        producer = other.producer(log=f"out-{name}")
        try:
            async for record in records_of(other):
                with contextlib.suppress(DistlogError):
                    await send(producer, record)
        except DistlogError as error:
            return error.reason
        finally:
            with contextlib.suppress(DistlogError):
                await other.close()
    for send in ignore, in_task, give_up, wait, wait_late, call_back, flush:
        prepare(client, name := f"aio-{send.__name__}", "abc")
        expected = (REFUSED, 1) if send in (ignore, in_task, give_up) else (None, 3)
        reason = asyncio.run(copy(name, send, lambda other, name=name: other.consume(log=name, cursor="c", stop="end")))
        equal((reason, position(client, name)), expected, f"the cursor with {name}")
        reason = asyncio.run(copy(name, send, lambda other, name=name: other.group(name, name, stop="end")))
        equal((reason, client.describe_group(name).slots[0].position), expected, f"the group with {name}")


@check
def a_member_ends_at_the_record_whose_copy_has_failed(_, client):
    ways = {"loop": (1, lambda member, send: list(map(send, member))),
            "threads": (1, lambda member, send: member.run(send, concurrency=2)),
            "batch": (0, lambda member, send: member.run_batches(lambda works: list(map(send, works))))}
    for name, (passed, run) in ways.items():
        prepare(client, name, "abc")
        with copier(client, name) as producer:
            member = client.group(name, name)
            raises(DistlogError, functools.partial(run, member, lambda work: producer.send(copy_of(work))),
                   f'(group "{name}", offset {passed} of "{name}")')
        equal(state(client, name)[1:], (passed, 0), name)


@check
def a_quick_member_ends_at_its_one_record_whose_copy_has_failed(_, client):
    """The handler's thread begins these records without asking the client's."""
    prepare(client, "quick", "a" * 300 + "b" + "a" * 100)
    with copier(client, "quick") as producer:
        member = client.group("quick", "quick")
        raises(DistlogError, functools.partial(member.run, lambda work: work.value == b"b" and producer.send(copy_of(work))),
               '(group "quick", offset 300 of "quick")')
    equal(state(client, "quick")[1:], (300, 0))


@check
def a_job_fails_with_its_copy(server, client):
    def send(own, job):
        """With a producer of its own, which does not wait in a child."""
        own.producer(log=f"out-{job.log}").send(copy_of(job))
    root = server.workspace.certificate("root")
    arguments = {"servers": server.address, "ca": root.ca, "cert": root.certificate, "key": root.key}
    for name, processes in ("jobs", None), ("children", 1):
        client.create_log(f"out-{name}")
        client.create_queue(name, max_attempts=1)
        client.produce(*"abc", log=name)
        with contextlib.suppress(DistlogError), connect(server) as own:
            distlog.work({name: lambda job, own=own: send(own, job)}, processes=processes, until_empty=True, client=arguments)
        [dead] = client.jobs(name)
        equal((dead.offset, values(client, f"out-{name}")), (1, ["a", "c"]), name)
        true(dead.error.startswith(f"a send has failed: {REFUSED}"), dead.error)


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        server = sites.Site(workspace).start()
        with patient(), connect(server, timeout=LONG) as client:
            return check.run(server, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
