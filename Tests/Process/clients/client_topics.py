"""The command line and Python read and write whole topics, beside Kafka's clients. Usage: client_topics.py [CHECK ...]"""

# ci:
# long:

import collections
import contextlib
import itertools
import json
import logging.handlers
import subprocess
import sys
from unittest import mock

import grpc
import kafka

import distlog
from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.pythonlibrary import client, raises
from harness.clients.readerprograms import running
from harness.kafka import kafkaclients, kafkas

check = checks.Checks()
ALL = "--all-partitions"


def run(cluster, *words, text=b"", code=0):
    """The lines of the output, and the warnings."""
    with running(cluster, *words) as command:
        output, errors = command.communicate(text, checks.HANG)
    equal(command.returncode, code, f"exit code of {words} ({errors})")
    return output.decode().splitlines(), [line for line in errors.decode().splitlines() if line.startswith("warning")]


@contextlib.contextmanager
def library(cluster, log):
    """A client, and its warnings."""
    handler = logging.handlers.BufferingHandler(1000)
    logging.getLogger("distlog").addHandler(handler)
    try:
        with client(cluster, log=log, timeout=checks.HANG) as made:
            yield made, handler.buffer
    finally:
        logging.getLogger("distlog").removeHandler(handler)


def numbers(*limits):
    return [str(number) for number in range(*limits)]


def filled(cluster, topic):
    """The values 0 to 29, five at a time to each of three partitions. Their keys are k0 to k6 in turn."""
    cluster.create(topic, 3)
    with library(cluster, topic) as (python, _):
        for turn in range(6):
            records = [distlog.Record(b"%d" % number, b"k%d" % (number % 7)) for number in range(5 * turn, 5 * turn + 5)]
            python.produce(*records, log=f"{topic}@{turn % 3}")


def read(python, *start, limit=None, **options):
    with contextlib.closing(python.consume(*start, **{"stop": "end", "all_partitions": True, **options})) as records:
        return [record.value.decode() for record in itertools.islice(records, limit)]


@check
def partition_0_is_not_changed_alone(cluster):
    cluster.create("plain", 3)
    for flag in "--dry-run", "--yes":
        for words in ["delete"], ["close"], ["set", "--retention-age", "1h"]:
            run(cluster, "log", *words, "plain@0", flag, code=12)


@check
def one_partition_is_not_taken_for_its_topic(cluster):
    filled(cluster, "pay")
    for line, text in [("consume pay@0 --group g", "partition 0 alone"), ("group create g pay@0", "partition 0 alone"),
                       ("log create new@0", "cannot be created"), (f"consume pay@0 {ALL}", "pay@0 is one partition; name pay"),
                       (f"consume pay@1 {ALL}", "pay@1 is one partition; name pay")]:
        with running(cluster, *line.split()) as command:
            output, errors = command.communicate(b"", checks.HANG)
        true(command.returncode and not output and text in errors.decode(), f"{line}: {errors}")
    for name, counts in ("pay", ["10", "30"]), ("pay@0", ["10"]):
        equal([line.split()[-1] for line in run(cluster, "log", "show", name)[0] if line.startswith("records")], counts)


@check
def keys_go_where_the_clients_of_kafka_put_them(cluster):
    keys = [("k\u00e9y" * length)[:length].encode() for length in range(1, 41)]
    lines = b"".join(key + b":v\n" for key in keys)
    for name in "crc32", "murmur2":
        cluster.create(name, 7)
    cluster.kcat("-P", "-t", "crc32", "-K:", text=lines)
    with contextlib.closing(kafka.KafkaProducer(**cluster.python())) as producer:
        for sent in [producer.send("murmur2", b"v", key) for key in keys]:
            sent.get(checks.HANG)
    for name in "crc32", "murmur2":
        with library(cluster, name) as (python, warnings):
            theirs = {record.key: record.partition for record in python.consume(all_partitions=True, stop="end")}
            printed, warned = run(cluster, "produce", "--log", name, "--partitioner", name, "--key-sep", ":",
                                  "--ack-output", "offsets", text=lines)
            records = [distlog.Record(b"v", key) for key in keys]
            places = python.produce(*records, partitioner=name).places
            with python.producer(partitioner=name, max_records=7) as producer:
                futures = [producer.send(record) for record in records]
            ours = [tuple(map(int, line.split())) for line in printed]
            ours += [(place.partition, place) for place in places + [future.result() for future in futures]]
        equal(([partition for partition, _ in ours], warned, warnings), ([theirs[key] for key in keys] * 3, [], []))
        stored = cluster.kcat("-C", "-t", name, "-e", "-f", "%p %o %k\n", fetch_wait_max_ms=10).stdout.splitlines()
        equal(len(set(stored) - {b"%d %d %s" % (*place, key) for place, key in zip(ours, keys * 3, strict=True)}), len(keys))


@check
def one_option_reads_all_partitions(cluster):
    filled(cluster, "whole")
    equal(run(cluster, "consume", "whole", ALL), (numbers(30), []))
    equal(run(cluster, "tail", "whole", ALL, "-7")[0], numbers(23, 30))
    equal(json.loads(run(cluster, "cat", "whole", ALL, "--frame", "json")[0][5])["log"], "whole@1")
    for words in ["whole@1"], ["whole,default"], ["whole", "--from", "3"], ["whole", "--to", "3"]:
        run(cluster, "consume", ALL, *words, code=64)
    with library(cluster, "whole") as (python, warnings):
        equal((read(python), read(python, distlog.Tail(7)), warnings), (numbers(30), numbers(23, 30), []))
        first = next(batch for batch in python.batches(all_partitions=True) if batch)
        equal(read(python, position=first.position), numbers(5, 30))
        raises(ValueError, lambda: read(python, 3), "offset")
        raises(ValueError, lambda: python.produce("x", partitioner="java"), "murmur2")
        raises(ValueError, lambda: python.produce("x", partitioner="crc32", log="whole@1"), "one partition; name whole")
        equal(len(python.produce(bytes(1 << 20), bytes(1 << 20), partitioner="crc32").places), 2)


@check
def a_cursor_over_all_partitions_has_the_true_lag(cluster):
    filled(cluster, "lag")
    topic = "--log", "lag", ALL
    with library(cluster, "lag") as (python, warnings):
        def lag(name):
            return python.cursor(name, all_partitions=True).lag
        equal(run(cluster, "consume", *topic, "--cursor", "c", "-n", "7"), (numbers(7), []))
        equal(run(cluster, "cursor", "lag", "c", *topic), (["23"], []))
        equal((read(python, cursor="c", limit=11), lag("c")), (numbers(7, 18), 13))
        equal((run(cluster, "consume", *topic, "--cursor", "c")[0], lag("c")), (numbers(17, 30), 0))
        equal((run(cluster, "consume", *topic, "--cursor", "key", "--key-filter", "k3")[0], lag("key")), (numbers(3, 30, 7), 0))
        equal((read(python, cursor="py", key=b"k3"), lag("py")), (numbers(3, 30, 7), 0))
        equal(read(python, "latest", cursor="new"), [])
        equal(len(read(python, cursor="old", log="lag@0", all_partitions=False)), 10)
        python.update_log("lag", partitions=4)
        python.produce("30", log="lag@3")
        listed = json.loads(run(cluster, "cursor", "list", *topic, "-o", "json")[0][0])["cursors"]
        equal({each["name"]: each["lag"] for each in listed}, {"c": 1, "key": 1, "new": 1, "old": 21, "py": 1})
        equal((read(python, cursor="new"), read(python, cursor="old")), (["30"], numbers(5, 15) + numbers(20, 31)))
        run(cluster, "cursor", "set", "c", *topic, "--to", "tail:8", "--yes")
        equal(read(python, cursor="c"), numbers(23, 31))
        equal(python.move_cursor("c", "earliest", all_partitions=True).lag, 31)
        run(cluster, "cursor", "delete", "c", *topic, "--yes")
        python.delete_cursor("py", all_partitions=True)
        equal(({each.name for each in python.cursors(log="lag*")}, warnings), ({"key", "new", "old"}, []))


@check
def a_plain_cursor_that_is_taken_over_holds_added_partitions(cluster):
    topics = "by-command", "by-python", "by-nobody"
    with library(cluster, "by-python") as (python, _):
        for topic in topics:
            python.create_log(topic, partitions=1, retention_records=1, retain_for_cursors=True)
            python.produce("done", log=topic)
            python.commit("c", 1, log=topic)
        equal((run(cluster, "consume", "by-command", ALL, "--cursor", "c")[0], read(python, cursor="c")), ([], []))
        for topic in topics:
            python.update_log(topic, partitions=2)
            python.produce(*numbers(5), log=f"{topic}@1")
        within(30, lambda: python.offset("earliest", log="by-nobody@1") == 4, "retention runs")
        equal([read(python, cursor="c", log=topic) for topic in topics], [numbers(5), numbers(5), ["4"]])


@check
def a_takeover_yields_to_others_and_is_made_up_for(cluster):
    filled(cluster, "race")
    commit = distlog.aio.Client._commit_position

    def read_after(*events):
        """Each event precedes one commit of a position. Returns the values, and how many such commits have succeeded."""
        pending, done = list(events), []

        async def disturbed(self, *arguments, **options):
            if pending:
                await pending.pop(0)(self)
            done.append(await commit(self, *arguments, **options))
            return done[-1]
        with mock.patch.object(distlog.aio.Client, "_commit_position", disturbed):
            return read(python, cursor="c"), len(done)

    def rewind(other):
        return other.commit("c", 5, log="race@0", allow_rewind=True)

    def refuse(_):
        raise distlog.DistlogError(grpc.StatusCode.RESOURCE_EXHAUSTED, "DISK_FULL", "no room")

    with library(cluster, "race") as (python, _):
        read(python, cursor="c")
        for times in 1, 3:
            equal(read_after(*[rewind] * times)[0], numbers(15, 20))
        equal(read_after(lambda other: other.delete_cursor("c", all_partitions=True))[0], numbers(30))
        equal((read_after(), read_after(refuse)), (([], 1), ([], 1)))


@check
def a_cursor_passes_deleted_records_only_if_it_may(cluster):
    filled(cluster, "loss")
    words = "consume", "loss", ALL, "--cursor", "c"
    with library(cluster, "loss") as (python, _):
        run(cluster, *words, "-n", "5")
        python.truncate_log("loss@1", before=10)
        run(cluster, *words, code=11)
        raises(distlog.DistlogError, lambda: read(python, cursor="c"), "OFFSET_TRUNCATED")
        equal(python.cursor("c", all_partitions=True).lost, 10)
        printed, warned = run(cluster, *words, "--on-lost", "skip")
        equal((printed, bool(warned)), (numbers(10, 20) + numbers(25, 30), True))
        equal(run(cluster, "cursor", "lag", "c", "--log", "loss", ALL, "--max", "0"), (["0"], []))


@check
def a_consumer_ends_if_another_moves_its_cursor(cluster):
    filled(cluster, "shared")
    words = "consume", "shared", ALL, "--cursor", "c", "--follow", "--commit-every", "1"
    with library(cluster, "shared") as (python, _):
        records = python.consume(all_partitions=True, cursor="c", commit_every=3600)
        next(records)
        with running(cluster, *words, stdout=subprocess.DEVNULL) as command:
            within(30, lambda: python.cursor("c", all_partitions=True).lag == 0, "the command has committed")
            raises(distlog.DistlogError, records.close, "REVISION_MISMATCH")

            def has_ended():  # a commit that is on its way may overwrite one move
                python.move_cursor("c", "earliest", all_partitions=True)
                python.produce("x", log="shared@1")
                return command.poll() is not None
            within(30, has_ended, "the command ends")
            equal(command.returncode, 12)


@check
def a_failover_neither_repeats_nor_reorders_the_records_of_a_key(cluster):
    cluster.create("fail", 5)
    count = checks.scaled(300, 3000)
    writing = "produce", "--log", "fail", "--partitioner", "crc32", "--key-sep", ":", "--batch", "5", "--max-in-flight", "32"
    reading = "consume", "fail", ALL, "--follow", "--cursor", "c", "-n", str(2 * count), "--format", "%k %v"
    with (library(cluster, "fail") as (python, _), running(cluster, *writing) as writer, running(cluster, *reading) as reader,
          python.producer(partitioner="crc32", max_records=5, max_in_flight=32) as producer):
        records, futures = python.consume(all_partitions=True, cursor="py"), []
        for number in range(count):
            writer.stdin.write(b"c%d:%d\n" % (number % 11, number))
            futures.append(producer.send(distlog.Record(b"%d" % number, b"p%d" % (number % 11))))
            if number == 0:
                found, printed, leader = [next(records)], reader.stdout.readline(), cluster.leader()
            elif number == count // 2:
                leader.kill()
        errors = writer.communicate(timeout=checks.HANG)[1]
        equal(writer.returncode, 0, errors)
        found += itertools.islice(records, 2 * count - 1)
        records.close()
        printed += reader.communicate(timeout=checks.HANG)[0]
        equal((reader.returncode, python.cursor("c", all_partitions=True).lag), (0, 0))
    equal(printed.splitlines(), [record.key + b" " + record.value for record in found])
    by_key = collections.defaultdict(list)
    for record in found:
        by_key[record.key].append(record.value.decode())
    equal(by_key, {b"%c%d" % (who, key): numbers(key, count, 11) for who in b"cp" for key in range(11)})
    values = {(record.partition, record.offset): record.value.decode() for record in found}
    equal([values[future.result().partition, future.result()] for future in futures], numbers(count))
    true(len(kafkaclients.values(cluster, "fail", 5)) == 2 * count, "nothing follows")


if __name__ == "__main__":
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, elections=True), only=sys.argv[1:]))
