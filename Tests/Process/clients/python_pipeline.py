"""The Python client through failures: a producer with several batches on their way, and a group's member in an outage.

    python_pipeline.py [CHECK ...]
"""

import asyncio
import concurrent.futures
import json
import logging.handlers
import pickle
import random
import signal
import sys

import distlog
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients import pythonlibrary
from harness.clients.logclient import Client
from harness.clients.pythonlibrary import library, patient, raises
from harness.links.slowlink import SlowLink

check = checks.Checks()
VALUES = [b"%d" % number for number in range(7)]


def single(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
    return cluster.leader(60)


def unanswered(node, log, then):
    """Sends VALUES, of which four are written without a response, and calls `then`. Returns the outcomes."""
    link = SlowLink(node)

    async def use():
        async with library(node, log, link, distlog.aio.Client, timeout=HANG) as client:
            producer = client.producer(max_records=1, max_in_flight=4, name=log)
            await (await producer.send("first"))
            link.drops_responses = True
            futures = [await producer.send(value) for value in VALUES]
            await asyncio.to_thread(within, 20, lambda: len(Client(node).read(log)) == 5, "four batches are written")
            equal([future.done() for future in futures], [False] * 7, "which records have an outcome")
            closing = asyncio.create_task(producer.close())
            await asyncio.sleep(0)
            then(client, link, closing)
            return (await asyncio.gather(*futures, closing, return_exceptions=True))[:-1]
    with patient():
        return asyncio.run(use())


@check
def batches_without_a_response_are_written_once_or_reported_as_in_doubt(workspace):
    node = single(workspace)

    def restart(client, link, closing):
        node.kill()
        node.start()
        link.drops_responses = False

    def fence(*arguments):
        with pythonlibrary.client(node.cluster, timeout=HANG) as other:
            other.producer(name="fenced")
        restart(*arguments)

    def lose_token(client, *arguments):
        client._cluster.settings.token_file = str(workspace.path / "missing")
        restart(client, *arguments)
    equal(unanswered(node, "repeated", restart), list(range(1, 8)), "offsets")
    equal(Client(node).read("repeated")[1:], VALUES, "the log")
    for log, then in ("fenced", fence), ("token", lose_token), ("cancelled", lambda client, link, closing: closing.cancel()):
        equal([error.is_outcome_unknown for error in unanswered(node, log, then)], [True] * 4 + [False] * 3, f"doubts of {log}")
        equal(Client(node).read(log)[1:], VALUES[:4], f"the log {log}")


@check
def refusals_among_pipelined_batches_leave_no_doubt(workspace):
    node = single(workspace)
    bad = [bytes(2 << 20), bytes(5 << 20)]
    bad += [distlog.Record(b"", headers=[("", b"")]), distlog.Record(b"", timestamp=1 << 62)] * 5
    records = bad + [b"%d" % number for number in range(500)]
    random.Random(1).shuffle(records)
    with patient(), library(node, "refused", timeout=HANG) as client:
        for count in 0, 65:
            raises(ValueError, lambda count=count: client.producer(max_in_flight=count), "1 to 64")
        producer = client.producer(max_records=7, name="keeps-its-id")
        futures = [producer.send(record) for record in records]
        equal([bool(future.exception()) for future in futures], [record in bad for record in records], "which have failed")
        equal([future.result() for future in futures if not future.exception()], list(range(500)), "offsets")
        equal({future.exception().is_outcome_unknown for future in futures if future.exception()}, {False}, "doubts")
        raises(distlog.DistlogError, producer.close)
    equal(Client(node).read("refused"), [record for record in records if record not in bad], "the log")

    async def use():
        async with library(node, "closed", kind=distlog.aio.Client, timeout=HANG) as client:
            producer = client.producer(max_records=1)
            await (await producer.send("first"))
            await client.close_log("closed")
            return await asyncio.gather(*[await producer.send(each) for each in "abc"], producer.close(), return_exceptions=True)
    with patient():
        equal([(error.reason, error.is_outcome_unknown) for error in asyncio.run(use())[:3]],
              [("LOG_CLOSED", False)] + [("PRODUCER_FAILED", False)] * 2)


@check
def batches_above_a_lowered_message_limit_are_divided(workspace):
    server = workspace.server("--limits-message-bytes", "128KiB", "--logs-max-record-bytes", "32KiB").start()
    values = [b"small"] * 30 + [bytes([number]) * 20_000 for number in range(40)]
    with patient(), library(server, "divided", timeout=HANG) as client, client.producer(max_records=10) as producer:
        futures = [producer.send(value) for value in values]
    equal([future.result() for future in futures], list(range(70)), "offsets")
    true(Client(server).read("divided") == values, "the log has the records")


@check
def records_are_written_once_and_in_order_while_leaders_fail(workspace):
    cluster = clusters.Cluster(workspace).start()
    cluster.leader(60)
    futures = []

    def await_progress():
        goal = len(futures) + 500
        within(60, lambda: len(futures) > goal and futures[goal].done(), "later records are acknowledged")

    def faults():
        for kills in True, False, True, True:
            await_progress()
            leader = cluster.leader()
            leader.kill() if kills else leader.freeze()
            await_progress()
            leader.start() if kills else leader.signal(signal.SIGCONT)
    with pythonlibrary.client(cluster, timeout=HANG) as client, concurrent.futures.ThreadPoolExecutor() as pool:
        with client.producer(max_records=5, max_in_flight=64) as producer:
            failing = pool.submit(faults)
            while not failing.done():
                futures.append(producer.send(str(len(futures))))
        failing.result()
        numbers = list(range(len(futures)))
        equal([future.result() for future in futures], numbers, "offsets")
        equal([int(record.value) for record in client.consume(stop="end")], numbers, "the log")


@check
def a_write_returns_an_int_with_the_whole_acknowledgement(workspace):
    node = single(workspace)
    link = SlowLink(node)
    with patient(), library(node, "told", link, timeout=HANG) as client, concurrent.futures.ThreadPoolExecutor() as pool:
        both = client.produce_all(distlog.Append("told", ["a"]), distlog.Append("default", ["b", "c"]))
        equal((both, [each.offsets for each in both]), ([0, 0], [range(1), range(2)]))
        first = client.produce("d", "e")
        equal((isinstance(first, int), f"{first} {first!r}", json.dumps(first)), (True, "1 1", "1"))
        equal(vars(pickle.loads(pickle.dumps(first))), {
            "offsets": range(1, 3), "timestamp": next(client.consume(first)).timestamp, "term": client.cluster_status().term,
            "is_quorum_synced": True, "is_duplicate": False, "ids_exist": False, "places": []})
        link.drops_responses = True
        repeated = pool.submit(client.produce, "f", "g")
        within(20, lambda: len(Client(node).read("told")) == 5, "the records are written")
        node.kill()
        node.start()
        link.drops_responses = False
        equal((repeated.result().offsets, repeated.result().is_duplicate), (range(3, 5), True))


@check
def only_a_member_that_follows_outlasts_an_outage(workspace):
    node = single(workspace)
    warnings = logging.handlers.BufferingHandler(10_000)
    logging.getLogger("distlog").addHandler(warnings)

    async def use(name, stop):
        async with library(node, name, kind=distlog.aio.Client, timeout=HANG) as client:
            await client.produce("a")
            member = client.group(name, name, stop=stop, slots=1, session=3600)

            async def handle(work):
                work.produce("default", work)
                if work.value == b"a":
                    client._cluster.settings.timeout = 0.1
                    node.kill()
                else:
                    member.stop()
            running = asyncio.create_task(member.run(handle))
            await asyncio.to_thread(within, 20, lambda: running.done() or any(
                f'"{name}": CommitGroup' in each.getMessage() for each in warnings.buffer), "the timeout has passed")
            if name == "follows":
                client._cluster.settings.timeout = HANG
                node.start()
                await client.produce("b")
            elif name == "stopped":
                member.stop()
            await running
    for name, stop in ("ends", "end"), ("stopped", None):
        error = raises(distlog.DistlogError, lambda name=name, stop=stop: asyncio.run(use(name, stop)))
        true(error.code.name in ("UNAVAILABLE", "DEADLINE_EXCEEDED"), f"{name}: {error}")
        node.start()
    asyncio.run(use("follows", None))
    equal(Client(node).read(""), [b"a", b"b"], "the outputs")


if __name__ == "__main__":
    checks.give_up_after(200)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
