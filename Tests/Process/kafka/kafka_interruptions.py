"""A transactional librdkafka goes on after restarts, and after transactions that never opened.

    kafka_interruptions.py [CHECK ...]
"""

import concurrent.futures
import contextlib
import os
import signal
import socket
import sys
import threading
import time

import confluent_kafka as confluent

from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client
from harness.kafka import kafkas
from harness.kafka.rawtransactions import Producer

check = checks.Checks()
RULES = "p, alice, *, transaction\np, alice, denied, produce\np, alice, secret, describe"


class Worker:
    """Has a topic, a group and a transactional id of the same name."""

    def __init__(self, cluster, name, who="root", **settings):
        cluster.create(name)
        self.name = name
        self.producer = confluent.Producer(cluster.librdkafka(who, transactional_id=name, **settings) | {"log_level": 0})
        self.group = confluent.Consumer({"group.id": name, "log_level": 0}).consumer_group_metadata()
        self.producer.init_transactions(HANG)

    def produce(self):
        self.producer.produce(self.name, b"v")

    def produce_briefly(self):
        """Returns when the client has tried to open the transaction, or soon after."""
        self.produce()
        self.producer.flush(0.05)

    def fail_to_produce(self, topic):
        errors = []
        self.producer.produce(topic, b"v", on_delivery=lambda error, _: errors.append(error))
        self.flush()
        true(errors[0], "the record has not failed")

    def flush(self):
        equal(self.producer.flush(HANG), 0, "records without a report")

    def send_offsets(self):
        self.producer.send_offsets_to_transaction([confluent.TopicPartition(self.name, 0, 0)], self.group)

    def commit(self, *steps):
        self.producer.begin_transaction()
        for step in steps:
            step(self)
        self.producer.commit_transaction()

    def commit_in_background(self, *steps):
        """A thread that hangs in librdkafka must not keep the script from ending."""
        future = concurrent.futures.Future()

        def run():
            try:
                future.set_result(self.commit(*steps))
            except confluent.KafkaException as failure:
                future.set_exception(failure)
        threading.Thread(target=run, daemon=True).start()
        return future


def restart(cluster):
    cluster.nodes[0].terminate()
    cluster.start().await_brokers()


def introduced(cluster, who="root"):
    """A connection that has sent its client id."""
    connection = cluster.raw(who=who)
    connection.ask("ApiVersions", 0)
    return connection


def is_closed(connection):
    try:
        connection.ask("Metadata", topics=[])
    except OSError:
        return True
    return False


@check
def offsets_are_sent_after_a_restart_in_any_order_of_requests(cluster):
    produce, flush, send = Worker.produce, Worker.flush, Worker.send_offsets
    orders = {"at-once": [produce, send], "flushed": [produce, flush, send], "first": [send, produce], "alone": [send]}
    workers = {name: Worker(cluster, name) for name in orders}
    for name, worker in workers.items():
        worker.commit(*orders[name])
    restart(cluster)
    for worker in workers.values():
        # Once its connections are up again, nothing wakes the client by chance.
        worker.commit(*([produce] if worker.name != "alone" else []))
    running = {name: worker.commit_in_background(*orders[name]) for name, worker in workers.items()}
    for name, future in running.items():
        within(30, future.done, f"the worker {name} has committed")
        future.result()
    equal([len(Client(cluster.leader()).read(name)) for name in orders], [3, 3, 3, 0], "committed records")


@check
def offsets_are_sent_after_a_second_restart(cluster):
    """librdkafka does not repeat AddOffsetsToTxn."""
    steps = Worker.produce, Worker.send_offsets
    workers = [Worker(cluster, f"twice-{number}") for number in range(8)]
    for worker in workers:
        worker.commit(*steps)
    restart(cluster)
    for worker in workers:
        worker.commit(Worker.produce)
    running = [worker.commit_in_background(*steps) for worker in workers]
    time.sleep(2)  # long enough to get stuck, too short to be woken
    restart(cluster)
    within(45, lambda: all(future.done() for future in running), "all workers have committed")
    equal([future.exception() for future in running], [None] * len(workers))


@check
def a_new_leader_closes_only_spare_connections_of_a_stuck_subject(cluster):
    stuck = Producer(cluster.raw(), "inherited")
    equal([stuck.init(), stuck.add_group()], [None] * 2)
    restart(cluster)
    stranger, busy, spare = introduced(cluster, "alice"), introduced(cluster), [introduced(cluster) for _ in range(5)]
    equal(Producer(busy, "busy").init(), None)
    within(30, lambda: all(map(is_closed, spare)), "the spare connections are closed")
    equal([is_closed(stranger), is_closed(busy), stuck.but(connection=cluster.raw()).abort()], [False, False, None])


@check
def a_producer_that_loses_its_connection_is_still_woken(cluster):
    stuck = Producer(introduced(cluster), "lost")
    equal([stuck.init(), stuck.add_group()], [None] * 2)
    # The server closes its side once it has noticed the loss.
    with socket.socket(fileno=os.dup(stuck.connection.socket.fileno())) as plain, contextlib.suppress(ConnectionResetError):
        plain.settimeout(checks.HANG)
        plain.shutdown(socket.SHUT_WR)
        while plain.recv(4096):
            pass
    new = introduced(cluster)
    within(30, lambda: is_closed(new), "the new connection is closed")
    equal(stuck.but(connection=cluster.raw()).abort(), None)


@check
def a_stuck_producer_also_loses_a_new_connection(cluster):
    """If the first close leaves librdkafka without a connection, it only connects."""
    def connect():
        return introduced(cluster)
    older = connect()
    stuck, sound = Producer(connect(), "stuck"), Producer(connect(), "sound", "default")
    equal([sound.init(), sound.add_group(), sound.but(connection=connect()).move(0), stuck.init(), stuck.add_group()], [None] * 5)
    within(30, lambda: is_closed(stuck.connection), "the first connection is closed")
    new = connect()
    within(30, lambda: is_closed(new), "the new connection is closed")
    equal([is_closed(older), sound.commit(), stuck.but(connection=connect()).abort()], [False, None, None])


@check
def the_abort_succeeds_after_a_denied_topic(cluster):
    cluster.create("secret")
    worker = Worker(cluster, "denied", "alice")
    for _ in "before", "after a commit":
        worker.producer.begin_transaction()
        worker.fail_to_produce("secret")
        worker.producer.abort_transaction(HANG)
        worker.commit(Worker.produce)
    equal(Client(cluster.leader()).read("denied"), [b"v"] * 2)


@check
def the_abort_succeeds_after_a_transfer_and_a_frozen_leader(_):
    with servers.Workspace() as workspace:
        abort_after_changes_of_leader(kafkas.cluster(workspace, elections=True))


def abort_after_changes_of_leader(cluster):
    # Commits have no records here, which could time out.
    worker = Worker(cluster, "moved", message_timeout_ms=300, socket_timeout_ms=1500)
    for freezes in False, True:
        worker.commit(Worker.send_offsets)
        worker.producer.list_topics("moved", HANG)
        old = cluster.leader()
        others = [node for node in cluster.nodes if node is not old]
        if not freezes:
            cluster.client("cluster", "transfer", others[0].id)
        else:
            old.freeze()
        try:
            cluster.leader(among=others)
            worker.producer.begin_transaction()
            worker.fail_to_produce("moved") if freezes else worker.produce_briefly()
            worker.producer.abort_transaction(HANG)
        finally:
            old.signal(signal.SIGCONT)
    worker.commit(Worker.send_offsets)
    equal(Client(cluster.leader()).read("moved"), [])


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as folder:
        sys.exit(check.run(kafkas.cluster(folder, count=1, rules=RULES), only=sys.argv[1:]))
