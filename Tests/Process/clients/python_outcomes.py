"""What the Python client reports is true of the log: with refused records, forks, the cycle collector and slow networks.

    python_outcomes.py [CHECK ...]
"""

import asyncio
import concurrent.futures
import os
import pickle
import random
import sys

import distlog
from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.pythonlibrary import library, patient, raises, run
from harness.links.slowlink import SlowLink

check = checks.Checks()


@check
def a_dropped_consumer_is_collected_in_any_thread(server):
    done = run(server, "collected", """
        gc.disable()
        with distlog.Client() as client, client.producer() as producer:
            client.produce("a", "b", "c", log="collected")
            for name in "library", "locked":
                cycle = [client.consume(cursor=name, commit_every=3600), client.batches()]
                cycle.append(cycle)
                next(cycle[0]), next(cycle[0]), next(cycle[1])
                del cycle
                if name == "library":
                    client._reactor.post(gc.collect)
                else:
                    client._reactor._lock.holding(lambda: (producer.send("d"), gc.collect()))  # which its thread needs
                while not client.cursor(name).next_offset:
                    time.sleep(0.01)
                print(client.cursor(name).next_offset)
        """)
    equal(done.stdout.split(), ["1", "1"], "the committed positions")


@check
def a_callback_may_send_and_is_told_that_it_cannot_wait(server):
    done = run(server, "callbacks", """
        import threading
        called = threading.Event()
        def callback(_):
            if threading.current_thread() is not threading.main_thread():
                for _ in range(6):
                    producer.send("more")
                for wait in producer.flush, producer.close, client.servers, client.close:
                    try:
                        wait()
                    except RuntimeError:
                        print("refused")
                called.set()
        with distlog.Client() as client, client.producer(max_records=1) as producer:
            while not called.is_set():
                producer.send("first").add_done_callback(callback)
                producer.flush()
        """)
    equal((done.stdout.split(), Client(server).read("callbacks").count(b"more")), (["refused"] * 4, 6))


@check
def after_a_fork_a_record_is_written_or_refused(server):
    done = run(server, "forked", """
        def in_child(*steps):
            if os.fork() == 0:
                signal.alarm(60)
                for step in steps:
                    try:
                        step()
                        print("done")
                    except ValueError as error:
                        print("refused" if "fork" in str(error) else error)
                os._exit(0)
            assert os.wait()[1] == 0
        def write():
            with distlog.Client() as own:
                own.produce("child")
        with distlog.Client() as client, client.producer(name="parent") as producer, client.producer() as plain:
            in_child(lambda: producer.send("lost"), write)
            producer.send("parent").result()
            in_child(lambda: producer.send("lost"), producer.flush, producer.close, lambda: client.produce("same"), write,
                     lambda: plain.send("plain"), plain.close)
            producer.send("parent")
            client.cursor("none"), list(client.consume(stop="end"))
        in_child(write)
        for _ in range(5):
            write()
            in_child(write)
        """)
    equal(done.stdout.split(), ["refused", "done"] + ["refused"] * 3 + ["done"] * 10, "what the children report")
    equal(Client(server).read("forked"), [b"child", b"parent", b"same", b"child", b"plain", b"parent"] + [b"child"] * 11,
          "the log")


@check
def a_signal_handler_may_use_and_close_the_client_whose_call_it_interrupts(server):
    done = run(server, "handled", """
        client = distlog.Client()
        def handle(*_):
            client.produce("called")
            client.producer().send("collected")
            client.close()
        signal.signal(signal.SIGALRM, handle)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGALRM])
        records = client.consume(client.produce("first"), key="none")
        signal.setitimer(signal.ITIMER_REAL, 0.2)
        try:
            next(records)
        except ValueError as error:
            print(error)
        """)
    equal((done.stdout, Client(server).read("handled")), ("the client is closed\n", [b"first", b"called", b"collected"]))


@check
def a_blocking_read_outlasts_the_event_loop_in_which_it_began(server):
    async def first():
        return next(records).value
    with library(server, "outlasts") as client:
        client.produce(*"abcde")
        records = client.consume(max_records=2, stop="end")
        equal([asyncio.run(first()), *(record.value for record in records)], [b"a", b"b", b"c", b"d", b"e"])


@check
def an_inherited_producer_loses_nothing_in_children_that_are_terminated(server):
    run(server, "pooled", """
        import multiprocessing
        def work(number):
            producer.send(str(number))
        with distlog.Client() as client, client.producer(linger=3600) as producer:
            with multiprocessing.get_context("fork").Pool(2) as pool:
                pool.map(work, range(10))
        """)
    equal(sorted(map(int, Client(server).read("pooled"))), list(range(10)), "the log")


@check
def a_callback_that_exits_stops_its_producer_and_repeats_no_record(server):
    with library(server, "exited") as client:
        producer = client.producer(max_records=3, linger=0)

        def send():
            futures = [producer.send(value) for value in "abc"]
            futures[0].add_done_callback(sys.exit)
            return futures
        futures = client._reactor._lock.holding(send)  # all three are in one batch, and have no outcome yet
        equal([future.exception().is_outcome_unknown for future in futures[1:]], [True, True], "the doubts")
        raises(distlog.DistlogError, lambda: producer.send("d"), "PRODUCER_FAILED")
        raises(distlog.DistlogError, producer.close)
    equal(Client(server).read("exited"), [b"a", b"b", b"c"], "the log")


@check
def a_producers_futures_work_with_pythons_functions_for_futures(server):
    async def wrapped(future):
        return await asyncio.wrap_future(future)

    def send():
        futures = [producer.send(value) for value in ("a", bytes(5 << 20), "b")]
        raises(concurrent.futures.TimeoutError, lambda: futures[0].result(0))
        equal(concurrent.futures.wait(futures, 0).not_done, set(futures), "what is not done")
        for name in "first", "second":
            futures[0].add_done_callback(lambda future, name=name: called.append((name, future.result())))
        return futures
    with library(server, "futures") as client:
        producer, called = client.producer(), []
        futures = client._reactor._lock.holding(send)  # none has an outcome yet
        true(futures[1] in concurrent.futures.wait(futures, return_when="FIRST_EXCEPTION").done, "the refusal ends the wait")
        equal(set(concurrent.futures.as_completed(futures)), set(futures), "what has completed")
        raises(distlog.DistlogError, producer.flush, "TOO_LARGE")
        futures[0].add_done_callback(lambda future: called.append(("late", future.result())))
        equal(called, [("first", 0), ("second", 0), ("late", 0)], "the callbacks")
        equal((futures[2].cancel(), futures[2].done(), "finished" in repr(futures[2])), (False, True, True), "the state")
        equal(asyncio.run(wrapped(producer.send("c"))), 2, "the offset")


@check
def event_loops_in_several_threads_share_a_producer(server):
    async def send(number):
        return await (await producer.send(str(number)))
    client = library(server, "shared", kind=distlog.aio.Client)
    producer = client.producer()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        offsets = list(pool.map(lambda number: asyncio.run(send(number)), range(20)))
    asyncio.run(client.close())
    stored = Client(server).read("shared")
    equal(([int(stored[offset]) for offset in offsets], len(stored)), (list(range(20)), 20), "the log")


@check
def a_write_that_another_thread_ends_by_closing_the_client_is_in_doubt(server):
    link = SlowLink(server)
    with patient(), library(server, "ended", link, timeout=3600) as client, concurrent.futures.ThreadPoolExecutor() as pool:
        client.produce("first")
        link.drops_responses = True
        write = pool.submit(client.produce, "sent")
        within(20, lambda: len(Client(server).read("ended")) == 2, "the record is written")
        client.close()
        equal(raises(distlog.DistlogError, write.result, "closed").is_outcome_unknown, True, "the doubt")


@check
def a_refused_record_fails_alone(server):
    bad = [(bytes(2 << 20), "RECORD_TOO_LARGE"), (bytes(5 << 20), "MESSAGE_TOO_LARGE"),
           (distlog.Record(b"", headers=[("", b"")]), "INVALID_ARGUMENT"),
           (distlog.Record(b"", timestamp=1 << 62), "INVALID_ARGUMENT")]
    records = bad + [(b"%d" % number, None) for number in range(200)]
    random.Random(1).shuffle(records)
    with patient(), library(server, "refused") as client, client.producer() as producer:
        futures = [producer.send(record) for record, _ in records]
        raises(distlog.DistlogError, producer.flush, next(reason for _, reason in records if reason))
        equal([future.exception() and future.exception().reason for future in futures], [reason for _, reason in records])
        equal([future.result() for future in futures if not future.exception()], list(range(200)), "offsets")
        producer.send(bad[0][0])
        equal(producer.send(b"later").result(), 200, "the next offset")
        raises(distlog.DistlogError, producer.close, "RECORD_TOO_LARGE")
    equal(Client(server).read("refused"), [record for record, reason in records if not reason] + [b"later"], "the log")


@check
def only_records_that_were_sent_are_in_doubt(server):
    link = SlowLink(server)

    async def use():
        async with library(server, "doubt", link, distlog.aio.Client) as client:
            producer = client.producer(max_records=1, max_in_flight=1)
            await (await producer.send("first"))
            link.drops_responses = True
            futures = [await producer.send(value) for value in ("sent", "queued")]
            await asyncio.to_thread(within, 20, lambda: len(Client(server).read("doubt")) == 2, "the record is written")
            client._cluster.settings.timeout = 0.1
            errors = await asyncio.gather(*futures, producer.close(), return_exceptions=True)
            equal([error.is_outcome_unknown for error in errors], [True, False, True], "the doubts")
            equal(errors[1].reason, "PRODUCER_FAILED")
    asyncio.run(use())
    equal(Client(server).read("doubt"), [b"first", b"sent"], "the log")


@check
def no_future_of_a_written_record_is_cancelled(server):
    with library(server, "cancelled") as client, client.producer(linger=0.2) as producer:
        future = producer.send("kept")
        equal((future.cancel(), future.result()), (False, 0))

    async def use():
        async with library(server, "awaited", kind=distlog.aio.Client) as client, client.producer() as producer:
            future = await producer.send("kept")
            [error] = await asyncio.gather(asyncio.wait_for(future, 0), return_exceptions=True)
            equal((type(error), future.cancelled()), (asyncio.TimeoutError, False))
    asyncio.run(use())
    equal(Client(server).read("awaited"), [b"kept"], "the log")


@check
def an_error_can_be_pickled(server):
    with library(server, "pickled") as client:
        error = raises(distlog.DistlogError, lambda: client.produce(bytes(2 << 20)))
    error.is_outcome_unknown = True
    copy = pickle.loads(pickle.dumps(error))
    equal((type(copy), str(copy), vars(copy)), (distlog.DistlogError, str(error), vars(error)))


@check
def distant_and_narrow_networks_carry_records(server):
    def round_trip(name, value, is_written=False, **link):
        with library(server, name, SlowLink(server, **link), timeout=90) as client:
            if is_written:
                Client(server).produce(name, value)
            else:
                client.produce(value)
            return [record.value for record in client.consume(0, stop=1)] == Client(server).read(name) == [value]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        results = [pool.submit(round_trip, "distant", b"far", round_trip=0.2),
                   pool.submit(round_trip, "satellite", b"far", round_trip=0.6),
                   pool.submit(round_trip, "narrow", os.urandom(1_000_000), is_written=True, bits_per_second=3e6),
                   pool.submit(round_trip, "upload", os.urandom(400_000), bits_per_second=3e6)]
    equal([result.result() for result in results], [True] * 4, "whether each record has come back once")


@check
def settings_are_read_as_people_write_them(server):
    contexts = server.workspace.path / ".config/distlog/contexts"
    contexts.mkdir(parents=True)
    lines = [f"SERVERS=localhost.:{server.port}, {server.address}  # both", "# staging", "CA=~/certs/ca.pem", "TIMEOUT=1 minute"]
    (contexts / "staging").write_bytes("\r\n".join(lines).encode("utf-8-sig"))
    run(server, "typed", f"""
        import pathlib
        distlog.Client().produce("context")
        distlog.Client("localhost.:{server.port}", cert="~/certs/root.pem", ca=pathlib.Path("~/certs/ca.pem")).produce("given")
        """, DISTLOG_CONTEXT="staging", DISTLOG_SERVERS="no address", DISTLOG_CA="")
    equal(Client(server).read("typed"), [b"context", b"given"], "the log")


if __name__ == "__main__":
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace.server().start(), only=sys.argv[1:]))
