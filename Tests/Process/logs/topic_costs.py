"""What a server reads from its disk for the consumers of a topic, as the kernel counts it.

    topic_costs.py [CHECK ...]
"""

# ci:
# long:

import concurrent.futures
import sys

from harness import checks, servers
from harness.checks import equal, true
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2 as pb
from harness.clients.wholetopics import numbers, read
from harness.kafka import kafkas
from harness.workers.groupcalls import Group, step

check = checks.Checks()


def counted(server, what, work):
    before = server.io()[what]
    result = work()
    return result, server.io()[what] - before


def read_as(member):
    return [one.value for batch in member.read().batches for one in batch.records]


def read_prefix(client, prefix):
    return [value for _, _, value in client.in_order(f"{prefix}*")[0]]


@check
def consumers_of_a_topic_read_only_that_topic(server, client):
    client.create("other")
    values, noise = numbers(0, 20), request("other", bytes(checks.scaled(48, 128) << 10))
    for between in 4, 40:
        topic = f"quiet{between}"
        client.create(topic, partitions=3)
        member = Group(client, topic).join(topic, slots=2)
        by_prefix = Group(client, f"{topic}-prefix").join(f"{topic}*", slots=2)
        for number, value in enumerate(values):
            client.produce(f"{topic}@{number % 3}", value)
            for _ in range(between):
                client.log.Produce(noise, timeout=checks.HANG)

        def lag(member=member):
            member.commit(step(member.own.slots[0], member.show().end_position))
            return member.show().lag == len(member.positions())
        for name, work, expected, passes in [
                ("a group", lambda member=member: read_as(member), values, 1),
                ("a group of a prefix", lambda member=by_prefix: read_as(member), values, 1),
                ("a consumer of a prefix", lambda topic=topic: read_prefix(client, topic), values, 1),
                ("a consumer", lambda topic=topic: read(client, topic), values, 1), ("the lag", lag, True, 2)]:
            found, size = counted(server, "rchar", work)
            print(f"{name} reads {size >> 10} KiB for 20 records among {20 * between * noise.ByteSize() >> 20} MiB")
            equal(found, expected, name)
            true(size < passes * len(values) * (32 << 10), f"{name} reads {size} bytes")


@check
def a_consumer_of_many_logs_skips_a_long_gap(server, client):
    names = [f"many-{number}" for number in range(300)]
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(client.create, ["gap", *names]))
    values, noise = numbers(0, len(names) + 1), request("gap", bytes(256 << 10))
    client.produce_all(*map(request, names, values))
    for _ in range(64):
        client.log.Produce(noise, timeout=checks.HANG)
    client.produce(names[7], values[-1])
    found, size = counted(server, "rchar", lambda: read_prefix(client, "many-"))
    equal(found, values)
    true(size < 4 << 20, f"it reads {size} bytes, and the gap has 16 MiB")


@check
def retention_reads_nothing_for_a_stopped_group(server, client):
    client.create("clock", retention_records=1)

    def await_run():
        end = client.produce("clock", b"", b"").last_offset
        checks.within(30, lambda: client.offsets("clock")[0] == end, "retention runs")
    for count in 100, 1000:
        topic = f"stopped{count}"
        client.create(topic, partitions=count, retention_records=1000, retain_for_cursors=pb.TOGGLE_ON)
        for turn in range(4):
            if turn == 2:
                Group(client, topic).call("CreateGroup", config={"logs": [topic]}, start={"start": pb.START_NEXT})
            client.produce_all(*(request(f"{topic}@{number}", bytes(300)) for number in range(count)))
        await_run()
        _, size = counted(server, "rchar", await_run)
        print(f"a run reads {size} bytes beside a group on {count} partitions")
        # One search in each of 100 partitions reads four parts, 160 kB in all. The test's own requests count, too.
        true(size < 64 << 10, f"a run reads {size} bytes")


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        # No reads in the background: of the checkpoint of a closed segment, or by the daily check.
        server = kafkas.cluster(workspace, "--storage-segment-bytes", "128MiB", "--storage-scrub-rate", "0", count=1).leader()
        return check.run(server, Client(server), only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
