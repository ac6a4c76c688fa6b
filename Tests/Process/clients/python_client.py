"""The Python client: what it reports when it is used wrongly, interrupted or closed, and how it finds its settings."""

# test:

import asyncio
import datetime
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time
import unittest.mock

import distlog
from harness import checks, clusters
from harness.checks import equal, true
from harness.clients.pythonlibrary import client, raises

check = checks.Checks()


@check
def records_are_written_and_read_in_order(cluster):
    with client(cluster) as log:
        equal(log.produce(b"a", distlog.Record(b"b", key=b"k", headers=[("h", b"1")])), 0, "first offset")
        with log.producer() as producer:
            offsets = [producer.send(str(number)) for number in range(5000)]
            producer.flush()
            equal([offset.result(1) for offset in offsets], list(range(2, 5002)), "offsets")
        second = next(log.consume(1))
        equal((second.value, second.key, second.headers), (b"b", b"k", [("h", b"1")]), "record")
        equal([record.value for record in log.consume(2, stop="end")], [b"%d" % number for number in range(5000)], "values")
        equal(sum(1 for _ in log.consume(cursor="all", stop="end")), 5002, "records")
        equal(log.cursor("all").lag, 0, "lag")
        equal([cursor.name for cursor in log.cursors("a")], ["all"], "cursors")


@check
def a_failed_record_stops_its_producer_with_an_error(cluster):
    with client(cluster, log="missing") as log:
        producer = log.producer()
        failed = producer.send("first")
        equal(raises(distlog.DistlogError, lambda: failed.result(20)).reason, "LOG_NOT_FOUND", "reason")
        equal(raises(distlog.DistlogError, lambda: producer.send("next"), "LOG_NOT_FOUND").reason, "PRODUCER_FAILED", "reason of the next")
        raises(distlog.DistlogError, producer.close)


@check
def nothing_hangs_after_a_client_is_closed(cluster):
    log = client(cluster)
    producer, records = log.producer(), log.consume(0)
    next(records)
    waiting = producer.send("collected")
    log.close()
    true(waiting.result(1) > 0, "what a producer has collected is written")
    raises(ValueError, lambda: producer.send("late"), "closed")
    raises(ValueError, lambda: log.produce("late"), "closed")
    records.close()


@check
def wrong_settings_are_reported_at_once(cluster):
    raises(ValueError, lambda: distlog.Client("localhost:1"), "DISTLOG_CA")
    root, other = cluster.root, cluster.workspace.certificate("nobody")
    raises(ValueError, lambda: distlog.Client("localhost", ca=root.ca), "host:port")
    raises(ValueError, lambda: distlog.Client(ca=root.ca, cert=root.certificate), "DISTLOG_KEY")
    raises(ValueError, lambda: distlog.Client(ca=root.ca, cert=root.certificate, key=other.key), other.key)
    with unittest.mock.patch.dict(os.environ, DISTLOG_LOG="orders", TOKEN_FILE="of another program"), client(cluster, timeout=3600) as log:
        raises(distlog.DistlogError, lambda: log.produce("a"), "LOG_NOT_FOUND")
    with client(cluster, timeout=3600) as log:
        raises(ValueError, lambda: list(log.consume(stop="100")), "stop")
        raises(ValueError, lambda: list(log.consume("first")), "start")
        raises(distlog.DistlogError, lambda: list(log.consume(10**9, stop="end")), "OFFSET_OUT_OF_RANGE")
    with distlog.Client("localhost:1", ca=cluster.root.ca, timeout=0.5) as log:
        raises(distlog.DistlogError, log.servers)


@check
def an_interrupted_consumer_ends_with_keyboard_interrupt(cluster):
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell starts background jobs without this handler
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT])  # the threads of `swift test` pass on their mask
    with client(cluster) as log:
        end, seen = log.produce(b"last") + 1, 0

        def interrupt():
            try:
                checks.within(30, lambda: seen == end and sys._current_frames()[threading.main_thread().ident].f_back.f_code.co_name == "released",
                              "the consumer waits for the next record")
            finally:
                os.kill(os.getpid(), signal.SIGINT)
        threading.Thread(target=interrupt).start()
        try:
            for record in log.consume(cursor="interrupted", commit_every=3600):
                seen = record.offset + 1
        except KeyboardInterrupt:
            pass
        equal(log.cursor("interrupted").next_offset, end, "committed position")


@check
def a_context_of_the_command_line_is_used(cluster):
    root = cluster.root
    home = cluster.workspace.path / "home"
    variables = {"HOME": str(home), "PATH": os.environ["PATH"]}
    subprocess.run(
        [clusters.servers.program("distlog-client"), "context", "save", "test", "--servers", cluster.nodes[0].address, "--ca",
         root.ca, "--cert", root.certificate, "--tls-key", root.key], env=variables, check=True, capture_output=True, timeout=30)
    program = "import distlog\nwith distlog.Client() as log: print(len(log.servers()))"
    folder = pathlib.Path(distlog.__file__).parents[1]
    answer = subprocess.run([sys.executable, "-c", program], env={**variables, "PYTHONPATH": str(folder)}, check=True,
                            capture_output=True, text=True, timeout=30)
    equal(answer.stdout, "3\n", "number of servers")


@check
def the_asynchronous_client_does_the_same(cluster):
    async def use():
        root = cluster.root
        async with distlog.aio.Client(cluster.nodes[0].address, ca=root.ca, cert=root.certificate, key=root.key) as log:
            async with log.producer() as producer:
                offset = await (await producer.send("asynchronous"))
            async for record in log.consume(offset):
                return record.value

    equal(asyncio.run(use()), b"asynchronous", "value")


@check
def a_token_of_a_context_is_not_sent_to_servers_of_another_ca(cluster):
    root, home = cluster.root, cluster.workspace.path / "home-with-token"
    contexts = home / "distlog" / "contexts"
    contexts.mkdir(parents=True)
    (home / "token").write_text("a.b.c")  # the servers refuse it
    (contexts.parent / "current-context").write_text("other")
    with unittest.mock.patch.dict(os.environ, XDG_CONFIG_HOME=str(home)):
        (contexts / "other").write_text(f"CA=/other/ca.pem\nTOKEN_FILE={home}/token\n")
        cluster.client("cursor", "list")
        with client(cluster) as log:
            log.cursors()
        (contexts / "other").write_text(f"CA={root.ca}\nTOKEN_FILE={home}/token\n")
        cluster.client("cursor", "list", code=77)
        with client(cluster) as log:
            raises(distlog.DistlogError, log.cursors, "TOKEN_INVALID")


@check
def a_producer_checks_and_copies_each_record_at_once(cluster):
    with client(cluster) as log:
        with log.producer(linger=0.2) as producer:
            raises(TypeError, lambda: producer.send(5), "int")
            record, offsets = distlog.Record(b"", headers=[("large", bytes(30_000))]), []
            for number in range(150):  # more than a request may have
                record.value = b"%d" % number
                offsets.append(producer.send(record))
        equal([int(record.value) for record in log.consume(offsets[0].result(), stop="end")], list(range(150)), "values")


@check
def closing_a_client_sends_and_commits_what_is_left(cluster):
    async def use():
        async with client(cluster, distlog.aio.Client) as log:
            for first in (0, 100):
                async for record in log.consume(cursor="left"):
                    true(record.offset >= first, "the second loop repeats the first")
                    if record.offset == first + 100:
                        break
            return await log.producer().send("collected")

    true(asyncio.run(use()).result() > 0, "the record is written")
    with client(cluster) as log:
        records = log.consume(cursor="left")
        equal([next(records).offset for _ in range(3)], [200, 201, 202], "offsets")
    with client(cluster) as log:
        equal(log.cursor("left").next_offset, 202, "committed position")


@check
def a_busy_consumer_commits_once_in_each_interval(cluster):
    with client(cluster) as log:
        revisions, begun = set(), time.monotonic()
        for _ in log.consume(cursor="busy", commit_every=0.2, stop=200):
            revisions.add(log.cursor("busy").revision)
        true(len(revisions) <= 2 + (time.monotonic() - begun) / 0.2, f"{len(revisions)} commits")


@check
def a_consumer_that_waits_learns_that_it_has_lost_its_cursor(cluster):
    with client(cluster) as log:
        records = log.consume(log.produce("last"), cursor="taken", commit_every=0.1)
        log.commit("taken", next(records).offset)
        raises(distlog.DistlogError, lambda: next(records), "REVISION_MISMATCH")


@check
def a_single_record_is_written_although_the_leader_is_frozen(cluster):
    with client(cluster) as log:
        first, leader = log.produce("before"), cluster.leader()
        leader.freeze()
        try:
            equal(log.produce("after"), first + 1, "offset")
        finally:
            leader.signal(signal.SIGCONT)


@check
def a_read_at_a_time_begins_with_the_record_of_that_time(cluster):
    cluster.client("log", "create", "timed")
    times = [datetime.datetime(2026, 1, 1, microsecond=number, tzinfo=datetime.timezone.utc) for number in range(20)]
    with client(cluster, log="timed") as log:
        log.produce(*(distlog.Record("text", key="text", headers={"a": "b"}, timestamp=1767225600 * 10**9 + 1000 * each.microsecond) for each in times))
        equal([next(log.consume(each, key="text")).offset for each in times], list(range(20)), "offsets")


@check
def a_program_that_ends_without_close_sends_what_is_collected(cluster):
    root = cluster.root
    program = f"import distlog; distlog.Client({cluster.addresses()!r}, ca={root.ca!r}, cert={root.certificate!r}, key={root.key!r}).producer().send('forgotten')"
    subprocess.run([sys.executable, "-c", program], env={"PYTHONPATH": pathlib.Path(distlog.__file__).parents[1]}, check=True, timeout=60)
    equal(cluster.client("tail", "-n1", "--linearizable"), b"forgotten\n", "the last record")


@check
def a_server_of_another_cluster_at_a_known_address_is_not_used(cluster):
    with client(cluster) as log:
        last, node = log.produce("ours"), cluster.leader()
        node.kill()
        other = cluster.workspace.server(data="other").start()
        other.terminate()
        other.flags = ["--listen", node.address]
        other.start()
        equal(log.produce("ours, too"), last + 1, "offset")
        equal([next(log.consume(last)).value for _ in range(3)], [b"ours"] * 3, "values")


def main():
    checks.give_up_after(240)
    with clusters.servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace).start()
        cluster.leader(60)
        return check.run(cluster, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
