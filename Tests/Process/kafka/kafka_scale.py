"""What partitions multiply: members, offsets, producers and the size of requests.

Work is counted as the allocations of the server's event loops, at one size and at ten times that. An unoptimized server
allocates in nearly every step of a loop. The long run has the sizes of docs/limits.md.

    kafka_scale.py [CHECK ...]
"""

# ci:
# long:

import functools
import os
import sys

from harness import checks, servers
from harness.checks import equal, scaled, true, within
from harness.clients import web
from harness.kafka import kafkas
from harness.kafka.kafkaclients import Session
from harness.kafka.kafkamembers import Member
from harness.kafka.rawkafka import TIMEOUT_MS, batch, error, records
from harness.storage import faults

check = checks.Checks()
RULES = "p, greedy, *, group\np, greedy, *, cursor"


class Counted(kafkas.Cluster):
    """One server whose allocations are counted."""

    def __init__(self, workspace):
        super().__init__(workspace, 1, rules=RULES)
        library = faults.compile_library(workspace.path, servers.REPOSITORY / "Tests/Support/Probes/allocations.c")
        self.file, self.tls = workspace.path / "allocations", functools.cache(self.tls)
        self.file.write_bytes(bytes(24))
        # Both define `clock_gettime`, so the test clock comes first.
        libraries = ":".join(filter(None, [os.environ.get("LD_PRELOAD"), str(library)]))
        self.nodes[0].wrapper = ["env", f"LD_PRELOAD={libraries}", f"ALLOCATIONS_FILE={self.file}"]

    def cost(self, work, *arguments):
        before = int.from_bytes(self.file.read_bytes()[16:], sys.byteorder)
        work(*arguments)
        return int.from_bytes(self.file.read_bytes()[16:], sys.byteorder) - before

    def has_reported(self, *words):
        return any(all(word in line for word in ("has reached a limit", *words)) for line in self.nodes[0].log().splitlines())

    def await_report(self, *words):
        within(10, lambda: self.has_reported(*words), f"the server logs {words}")


def grows(what, costs, at_most):
    print(f"{what}: {costs[0]:,} allocations, and {costs[1]:,} at ten times the size")
    true(0 < costs[1] <= at_most * costs[0], f"{what} grows by more than {at_most} times")


def outcomes(topics, field="partitions"):
    return [error(partition) for topic in topics for partition in getattr(topic, field)]


def commit(raw, group, topics, partitions, metadata=""):
    entries = [{"partition_index": index, "committed_offset": 0, "committed_metadata": metadata} for index in range(partitions)]
    return outcomes(raw.ask("OffsetCommit", group_id=group, generation_id_or_member_epoch=-1,
                            topics=[{"name": name, "partitions": entries} for name in topics]).topics)


def produce(raw, topics, partitions, data):
    entries = [{"index": index, "records": data} for index in range(partitions)]
    return outcomes(raw.ask("Produce", acks=-1, timeout_ms=TIMEOUT_MS, topic_data=[
        {"name": name, "partition_data": entries} for name in topics]).responses, "partition_responses")


def delete(raw, *topics):
    equal({error(each) for each in raw.ask("DeleteTopics", topic_names=list(topics), timeout_ms=TIMEOUT_MS).responses}, {None})


def rebalance(leader, others):
    """Ends a rebalance for which the others have sent their joins."""
    equal(len(leader.joined().members), len(others) + 1)
    for member in others:
        member.joined()
    shares = {member: member.id.encode() for member in [leader, *others]}
    equal([leader.sync(shares)] + [member.sync() for member in others], list(shares.values()))


def cost_of_rebalance(cluster, count):
    leader, *others = [Member(cluster, f"of{count}", node=cluster.nodes[0]) for _ in range(count)]
    leader.enter()
    for member in others:
        member.begin_join(version=3)
    within(60, lambda: len(leader.connection.ask("DescribeGroups", groups=[f"of{count}"]).groups[0].members) == count,
           "all members wait")
    leader.begin_join()
    rebalance(leader, others)

    def again():
        leader.begin_join()
        within(10, lambda: others[0].beat() == "REBALANCE_IN_PROGRESS", "the rebalance has begun")
        for member in others:
            member.begin_join()
        rebalance(leader, others)
    return min(cluster.cost(again) for _ in range(2))


@check
def a_rebalance_is_linear(cluster):
    count = scaled(15, 100)
    if not checks.may_open(80 * count, "the members"):
        return
    grows("a rebalance", [cost_of_rebalance(cluster, size) for size in (count, 10 * count)], at_most=20)


@check
def a_scrape_and_a_deletion_cost_the_event_loop_nothing_for_each_offset(cluster):
    raw, partitions, scrapes, deletions = cluster.raw(), scaled(100, 1000), [], []

    def scrape():
        true(b'lag_records{group="g1"}' in web.ask(cluster.nodes[0].http_port, path="/metrics", tls=cluster.tls()).body, "no lag")
    for groups in scaled((4, 40), (10, 100)):
        cluster.create("read", partitions)
        for number in range(groups):
            equal(commit(raw, f"g{number}", ["read"], partitions), [None] * partitions)
        if groups * partitions == 100_000:
            equal(commit(raw, "g99", ["default"], 1), [None])
            equal([len(raw.ask("OffsetFetch", group_id=name, topics=None).topics) for name in ("g0", "g1")], [0, 1])
            within(10, lambda: "deleting the longest idle Kafka groups" in cluster.nodes[0].log(), "the server logs it")
        scrapes.append(min(cluster.cost(scrape) for _ in range(2)))
        deletions.append(cluster.cost(delete, raw, "read"))
        equal(raw.ask("OffsetFetch", group_id="g1", topics=None).topics, [])
    grows("a scrape", scrapes, at_most=2)
    grows("a deletion", deletions, at_most=3)


@check
def a_large_commit_is_stored_and_the_wait_for_its_rate_is_logged(cluster):
    raw, topics = cluster.raw(who="greedy"), ["noted"] * scaled(450, 1_030)
    cluster.create("noted")

    # On a slow machine, one commit takes so long that it stays within the burst.
    def exceeds_the_rate():
        equal(commit(raw, "notes", topics, 1, metadata="x" * 4096), [None] * len(topics))
        equal(commit(raw, "notes", ["noted"], 1), [None])
        return cluster.has_reported("250 kB a second", "greedy")
    within(checks.HANG, exceeds_the_rate, "the server logs the wait")
    delete(cluster.raw(), "noted")


@check
def producers_of_one_subject_fit_on_all_partitions(cluster):
    raw, count = cluster.raw(), scaled(3, 3000)
    cluster.create("written", 100)
    for number in range(count + 1):
        data = batch(b"v", producer_id=raw.ask("InitProducerId", transactional_id=None).producer_id, epoch=0, sequence=0)
        equal(set(produce(raw, ["written"], 100, data)), {None if number < 3000 else "KAFKA_STORAGE_ERROR"})
    if count == 3000:
        cluster.await_report("300000 idempotent Kafka producers", "root")
    delete(raw, "written")
    equal(produce(raw, ["default"], 1, data), [None])


@check
def a_record_for_a_waiting_session_costs_nothing_for_each_partition(cluster):
    raw, writer, costs = cluster.raw(), cluster.raw(), []

    def deliver(session, offset):
        session.send({0: offset}, wait=True)
        equal(error(writer.produce("waiting", batch(b"v"))), None)
        equal(session.receive(), {0: [b"v"]})
    for count in 100, 1000:
        cluster.create("waiting", count)
        session = Session(raw, "waiting", 17)
        equal(len(session.ask(dict.fromkeys(range(count), 0))), count)
        costs.append(min(cluster.cost(deliver, session, offset) for offset in range(5)))
        delete(raw, "waiting")
    grows("a record", costs, at_most=1.5)


@check
def a_long_name_costs_a_fetch_nothing_for_each_partition(cluster):
    def fetch(length):
        with cluster.raw() as raw:
            equal(set(Session(raw, "n" * length, 12).ask(dict.fromkeys(range(200), 0)).values()), {"UNKNOWN_TOPIC_OR_PARTITION"})
    grows("a name", [cluster.cost(fetch, length) for length in (3000, 30_000)], at_most=2)


@check
def each_request_may_name_all_partitions(cluster):
    raw, topics = cluster.raw(), [f"wide{number}" for number in range(scaled(11, 100))]
    fine = [None] * 1000 * len(topics)
    for topic in topics:
        equal(error(raw.create(topic, 1000)), None)

    def each(name, index, **fields):
        entries = [{index: number, **fields} for number in range(1000)]
        return [{name: topic, "partitions": entries} for topic in topics]
    raw.send("Fetch", max_wait_ms=30_000, min_bytes=1,
             topics=each("topic", "partition", fetch_offset=0, partition_max_bytes=1000))
    equal(error(cluster.raw().produce(topics[-1], batch(b"last"), 999)), None)
    fetched = raw.receive().responses
    equal((outcomes(fetched), [record.value for record in records(fetched[-1].partitions[999])]), (fine, [b"last"]))
    equal(outcomes(raw.ask("ListOffsets", replica_id=-1, topics=each("name", "partition_index", timestamp=-1)).topics), fine)
    equal(commit(raw, "wide", topics, 1000), fine)
    if scaled(True, False):
        return
    equal(outcomes(raw.ask("OffsetForLeaderEpoch", topics=each("topic", "partition", leader_epoch=0)).topics), fine)
    equal(produce(raw, topics, 1000, batch(b"v")), fine)
    stored = raw.ask("OffsetFetch", group_id="wide",
                     topics=[{"name": name, "partition_indexes": [*range(1000)]} for name in topics])
    equal([partition.committed_offset for topic in stored.topics for partition in topic.partitions], [0] * len(fine))
    equal(outcomes(raw.ask("OffsetDelete", group_id="wide", topics=each("name", "partition_index")).topics), fine)
    truncated = raw.ask("DeleteRecords", timeout_ms=TIMEOUT_MS, topics=each("name", "partition_index", offset=1))
    equal(outcomes(truncated.topics), fine)


if __name__ == "__main__":
    checks.give_up_after(1800)
    with servers.Workspace() as workspace:
        sys.exit(check.run(Counted(workspace).start().await_brokers(), only=sys.argv[1:]))
