"""Idempotent Kafka producers and a group of three on 12 partitions, while leaders are killed and frozen.

    kafka_failover.py [--rounds N]
"""

import argparse
import concurrent.futures
import functools
import signal
import sys
import threading

from harness import checks, servers
from harness.checks import equal, within
from harness.kafka import kafkas
from harness.kafka.failoverloads import GROUP, MAX_UNANSWERED, PARTITIONS, TOPIC, Group, Writer, committed, judge

check = checks.Checks()
# By default, librdkafka waits a minute for a frozen server. A slow machine could exceed this timeout, so only long runs have it.
IMPATIENT = {"socket_timeout_ms": 3000, "topic_metadata_refresh_interval_ms": 1000, "metadata_max_age_ms": 900_000}
SHORT_RUN = 3  # rounds


def fail_leader(cluster, number, progress, impatient):
    leader = cluster.leader()
    others = [node for node in cluster.nodes if node is not leader]
    if number % 2 == 0:
        leader.kill()
        cluster.leader(among=others)
        progress()
        leader.start()
    else:
        leader.freeze()
        cluster.leader(among=others)
        # It wakes with requests that were repeated elsewhere, or with ones for which clients still wait.
        if number % 4 == SHORT_RUN:
            progress(impatient)
        leader.signal(signal.SIGCONT)
    progress()


@check
def nothing_is_lost_repeated_reordered_or_skipped(cluster, rounds):
    cluster.create(TOPIC, PARTITIONS)
    with cluster.raw() as connection:
        equal([connection.commit(GROUP, TOPIC, 0, partition).error_code for partition in range(PARTITIONS)], [0] * PARTITIONS)
    writers, group = [Writer(name) for name in (b"a", b"b", b"c")], Group()
    stop_writing, stop_reading = threading.Event(), threading.Event()
    counters = [*(writer.offsets.__len__ for writer in writers), group.count]

    def until(holds, what):
        # The failure of a client ends the wait.
        within(30, lambda: any(job.result() for job in writing + reading if job.done()) or holds(), what)

    def progress(counters=counters):
        for place, (count, goal) in enumerate([(count, count() + MAX_UNANSWERED + 1) for count in counters]):
            until(functools.partial(lambda count, goal: count() >= goal, count, goal), f"client {place} goes on")

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        impatient = functools.partial(writers[0].with_librdkafka, **(IMPATIENT if rounds > SHORT_RUN else {}))
        programs = impatient, writers[1].with_librdkafka, writers[2].with_kafka_python
        writing = [pool.submit(program, cluster, stop_writing) for program in programs]
        reading = [pool.submit(group.member, number, cluster, stop_reading) for number in range(3)]
        try:
            until(lambda: group.assigned == [4, 4, 4], "each member has four partitions")
            progress()
            for number in range(rounds):
                fail_leader(cluster, number, progress, counters[:1])
                print(f"  round {number + 1}: {group.count():,} records read", file=sys.stderr, flush=True)
            stop_writing.set()
            until(lambda: all(job.done() for job in writing), "the producers end")
            total = sum(writer.sent for writer in writers)
            until(lambda: group.count() >= total and committed(cluster) == group.count(), "the group reads and commits all")
        finally:
            stop_writing.set()
            stop_reading.set()
    for job in writing + reading:
        job.result()
    judge(cluster, writers, group)
    print(f"{rounds} failovers, {total:,} records")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=SHORT_RUN)
    options = parser.parse_args()
    checks.give_up_after(100 + 15 * options.rounds)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, elections=True), options.rounds))
