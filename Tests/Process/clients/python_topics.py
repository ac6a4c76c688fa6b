"""In Python, the plain name of a topic means all its partitions, or is refused.

    python_topics.py [CHECK ...]
"""

import asyncio
import datetime
import itertools
import sys

import distlog
from distlog import DistlogError, Record
from harness import checks, servers
from harness.checks import equal
from harness.clients.pythonlibrary import connect, raises, values
from harness.operations import sites

check = checks.Checks()
NEEDED = "PARTITION_NEEDED"


def filled(client, topic):
    """The values 0 to 5, to each of three partitions in turn. Their timestamps are 2 to 7 January 1970."""
    client.create_log(topic, partitions=3)
    for number in range(6):
        client.produce(Record(b"%d" % number, timestamp=(number + 1) * 86_400 * 10**9), log=f"{topic}@{number % 3}")


def read(client, log, *start, **options):
    return "".join(values(client, log, *start, **options))


@check
def a_plain_name_reads_all_partitions(server, client):
    async def in_asyncio():
        async with connect(server, kind=distlog.aio.Client) as other:
            return b"".join([record.value async for record in other.consume(log="all", stop="end")])
    filled(client, "all")
    equal([read(client, "all"), read(client, "all@0"), read(client, "all", distlog.Tail(2))], ["012345", "03", "45"])
    equal((asyncio.run(in_asyncio()), read(client, None, logs="all")), (b"012345", "012345"))
    first = next(batch for batch in client.batches(log="all") if batch)
    equal((first.log, read(client, "all", position=first.position)), ("all@0", "12345"))


@check
def a_start_at_a_time_goes_by_timestamps(_, client):
    filled(client, "timed")
    equal(read(client, "timed", datetime.datetime(1970, 1, 5, tzinfo=datetime.timezone.utc)), "345")


@check
def one_offset_or_a_key_needs_a_partition(_, client):
    filled(client, "one")
    for call in [lambda: read(client, "one", 1), lambda: read(client, "one", stop=1), lambda: read(client, "one", 1, cursor="c"),
                 lambda: client.offset("latest", log="one"), lambda: client.commit("c", 1, log="one"),
                 lambda: client.move_cursor("c", 1, log="one"), lambda: client.truncate_log("one", before=1),
                 lambda: client.produce(Record(b"v", b"k"), log="one"), lambda: client.produce(Record.tombstone("k"), log="one"),
                 lambda: client.group("g", "one", stop="end").run(lambda work: work.produce("one", Record(b"v", b"k")))]:
        raises(DistlogError, call, NEEDED)
    equal((read(client, "one"), client.cursors(log="one")), ("012345", []))


@check
def a_stored_cursor_skips_nothing(_, client):
    filled(client, "kept")
    client.commit("c", 1, log="kept@0")
    equal(client.cursor("c", log="kept").lag, 5)
    equal([read(client, "kept", cursor="c") for _ in range(2)], ["12345", ""])
    equal((client.move_cursor("c", distlog.Tail(2), log="kept").lag, read(client, "kept", cursor="c")), (2, "45"))
    client.delete_cursor("c", log="kept")
    equal(client.cursors(log="kept*"), [])


@check
def a_reader_follows_a_topic_that_grows(_, client):
    client.create_log("grows", partitions=1)
    client.produce("0", log="grows")
    readers = [client.consume(log="grows"), client.consume(log="grows", cursor="c", commit_every=3600)]
    equal([next(reader).value for reader in readers], [b"0"] * 2)
    client.update_log("grows", partitions=2)
    for number in 1, 2, 3:
        client.produce(str(number), log=f"grows@{number % 2}")
    for reader in readers:
        equal([record.value for record in itertools.islice(reader, 3)], [b"1", b"2", b"3"])
        reader.close()
    equal(read(client, "grows", cursor="c"), "3")


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        server = sites.Site(workspace).start()
        with connect(server, timeout=checks.HANG) as client:
            return check.run(server, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
