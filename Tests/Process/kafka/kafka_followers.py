"""Consumers that read from followers. Usage: kafka_followers.py [CHECK ...]"""

import asyncio
import collections
import contextlib
import json
import signal
import sys

import aiokafka
import confluent_kafka as confluent
import kafka

from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.kafka import kafkas
from harness.kafka.kafkaclients import Session, take
from harness.kafka.rawkafka import batch, error, records
from harness.storage import faults

check = checks.Checks()
PARTITIONS = range(6)
BACK = "NOT_LEADER_OR_FOLLOWER"
RULE = "p, alice, rights, consume"


def number(cluster, node):
    with cluster.raw(node) as connection:
        return next(one.node_id for one in connection.ask("Metadata", topics=[]).brokers if one.port == node.kafka_port)


def read(cluster, node, topic, who="root", **options):
    with cluster.raw(node, who) as connection:
        answer = connection.fetch(topic, **options)
        return error(answer) or ([record.value for record in records(answer)], answer.high_watermark)


def offers(cluster, leader):
    """How many partitions a new consumer is to read from each broker. -1 is the leader."""
    with cluster.raw(leader) as connection:
        equal(connection.fetch("spread", 1).preferred_read_replica, -1, "the redirect of a connection's first Fetch")
        return collections.Counter(connection.fetch("spread", 0, one).preferred_read_replica for one in PARTITIONS)


def write(connection, topic):
    """Appends a record to each partition. Returns their partitions and offsets."""
    answers = [connection.produce(topic, batch(b"a"), one) for one in PARTITIONS]
    equal({error(answer) for answer in answers}, {None})
    return [(answer.index, answer.base_offset) for answer in answers]


@contextlib.contextmanager
def frozen(node):
    node.freeze()
    try:
        yield
    finally:
        node.signal(signal.SIGCONT)


@check
def partitions_are_spread_evenly(cluster, leader, follower):
    even = {-1 if node is leader else number(cluster, node): 2 for node in cluster.nodes}
    within(15, lambda: offers(cluster, leader) == even, "each server gets two partitions")
    within(15, lambda: read(cluster, follower, "spread") == ([b"a"], 1), "the follower serves")
    equal(read(cluster, follower, "spread", version=10), BACK)


@check
def a_client_that_ignores_a_redirect_is_served(cluster, leader, _):
    with cluster.raw(leader) as connection:
        session = Session(connection, "spread", 12)
        session.ask(dict.fromkeys(PARTITIONS, 0))
        redirected = within(15, lambda: [one for one, found in session.ask(wait=True).items() if not found], "a redirect")
        for _ in range(3):
            found = session.ask()
            equal([found[one] for one in redirected], [[b"a"]] * len(redirected))


@check
def a_follower_leaves_errors_to_the_leader(cluster, leader, follower):
    equal([read(cluster, node, "spread", offset=9) for node in (follower, leader)], [BACK, "OFFSET_OUT_OF_RANGE"])
    with cluster.raw(follower) as connection:
        answers = [connection.fetch("missing") for _ in range(3)]
    equal([(error(one), one.preferred_read_replica, one.high_watermark) for one in answers],
          [(BACK, -1, -1), (None, number(cluster, leader), -1), (BACK, -1, -1)])


@check
def a_follower_checks_rights(cluster, _, follower):
    cluster.create("rights")
    equal(read(cluster, follower, "spread", "alice"), "TOPIC_AUTHORIZATION_FAILED")
    within(15, lambda: read(cluster, follower, "rights", "alice") == ([], 0), "alice reads her topic")
    with cluster.raw(follower, "alice") as connection:
        session = Session(connection, "rights", 12)
        session.ask({0: 0})
        cluster.policy.write_text(cluster.policy.read_text().replace(RULE, ""))
        follower.signal(signal.SIGHUP)
        within(15, lambda: session.ask() == {0: "TOPIC_AUTHORIZATION_FAILED"}, "the new rules apply")


@check
def python_clients_read_everything_once(cluster, leader, _):
    settings = cluster.python(auto_offset_reset="earliest", fetch_max_wait_ms=50)

    async def run(writer, plain):
        async with aiokafka.AIOKafkaConsumer("python", client_rack="any", **settings) as consumer:
            spread_rounds = 0
            while spread_rounds < 4:
                sent = write(writer, "python")
                for found in [await consumer.getone() for _ in sent], [next(plain) for _ in sent]:
                    equal(sorted((one.partition, one.offset) for one in found), sent)
                spread_rounds += bool(consumer._fetcher._preferred_read_replica)
    cluster.create("python", len(PARTITIONS))
    plain = kafka.KafkaConsumer("python", consumer_timeout_ms=HANG * 1000, **settings)
    with contextlib.closing(plain), cluster.raw(leader) as writer:
        asyncio.run(asyncio.wait_for(run(writer, plain), HANG))


@check
def librdkafka_spreads_and_outlives_a_follower(cluster, leader, follower):
    cluster.create("killed", len(PARTITIONS))
    everyone, sources = {number(cluster, node) for node in cluster.nodes}, set()

    def note(text):
        sources.update(one["broker"] for one in json.loads(text)["topics"].get("killed", {}).get("partitions", {}).values())
    settings = cluster.librdkafka(group_id="killed", auto_offset_reset="earliest", statistics_interval_ms=100)
    with contextlib.closing(confluent.Consumer({**settings, "stats_cb": note})) as consumer, cluster.raw(leader) as writer:
        def read_more():
            sent = write(writer, "killed")
            equal(sorted((one.partition(), one.offset()) for one in take(consumer, len(sent))), sent)
            return everyone <= sources
        consumer.subscribe(["killed"])
        within(15, read_more, "the consumer reads from all servers")
        follower.kill()
        try:
            read_more()
            read_more()
        finally:
            follower.start()
    cluster.await_followers().await_brokers()


@check
def a_lagging_follower_serves_no_deleted_topic(cluster, leader, follower):
    cluster.create("again")
    own = number(cluster, follower)
    with cluster.raw(leader) as writer:
        writer.produce("again", batch(b"old", b"old"))
        within(15, lambda: read(cluster, follower, "again") == ([b"old"] * 2, 2), "the follower has the old topic")

        def is_avoided():
            writer.ask("DeleteTopics", topic_names=["again"])
            equal([error(writer.create("again")), error(writer.produce("again", batch(b"new")))], [None, None])
            found = read(cluster, follower, "again")
            true(found in (BACK, ([b"new"], 1)), f"the follower answers {found}")
            offered = offers(cluster, leader)
            return found == BACK and len(offered) == 2 and own not in offered
        follower.faults["delay"] = 3_000_000_000
        try:
            within(15, is_avoided, "the follower sends consumers back, and gets no new ones")
        finally:
            follower.faults["delay"] = 0
    within(15, lambda: read(cluster, follower, "again") == ([b"new"], 1), "the follower catches up")


@check
def a_frozen_follower_gets_no_consumers(cluster, leader, follower):
    own = number(cluster, follower)
    within(15, lambda: own in offers(cluster, leader), "the follower gets consumers")
    with frozen(follower):
        within(15, lambda: len(found := offers(cluster, leader)) == 2 and own not in found, "only the others get consumers")
    within(15, lambda: own in offers(cluster, leader), "the follower gets consumers again")


@check
def a_follower_that_is_cut_off_sends_idle_consumers_back(cluster, leader, follower):
    with cluster.raw(follower) as connection:
        session = Session(connection, "spread", 12)
        within(15, lambda: session.ask({0: 1}) == {}, "the session is idle")
        with frozen(leader):
            equal({str(session.ask(wait=True)[0]) for _ in range(2)}, {BACK, "[]"}, "an error and a redirect")


def start(workspace):
    cluster = kafkas.Cluster(workspace, flags=[*clusters.CALM, "--kafka-read-from", "any"], rules=RULE)
    follower = cluster.nodes[0]
    follower.faults = faults.Faults(workspace, follower)
    leader = cluster.start_without_timeouts().await_brokers().leader()
    cluster.create("spread", len(PARTITIONS))
    with cluster.raw(leader) as writer:
        write(writer, "spread")
    return cluster, leader, follower


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as folder:
        sys.exit(check.run(*start(folder), only=sys.argv[1:]))
