"""A bank whose tellers book transfers in transactions, and its audit."""

import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import random
import subprocess
import sys
import threading

import confluent_kafka as confluent
import grpc

from harness import checks
from harness.checks import HANG, equal, true, within
from harness.clients import web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.programs import teller
from harness.programs.teller import PARTITIONS

ACCOUNTS = 3 * PARTITIONS
TRANSFERS = PARTITIONS * checks.scaled(2, 6)  # in a round


def settings(cluster, **more):
    return cluster.librdkafka(reconnect_backoff_max_ms=300, **more) | {"log_level": 0}


def over_kafka(cluster, isolation="read_committed"):
    own = settings(cluster, group_id="audit", enable_auto_commit=False, auto_offset_reset="error", isolation_level=isolation)
    with contextlib.closing(confluent.Consumer(own)) as consumer:
        consumer.assign([confluent.TopicPartition("ledger", partition, 0) for partition in range(PARTITIONS)])
        while True:
            messages = consumer.consume(1000, 0.1)
            equal([message.error() for message in messages if message.error()], [], "errors of the consumer")
            yield [(message.partition(), message.offset(), message.value()) for message in messages]


def over_grpc(nodes):
    position = b""
    for client in map(Client, itertools.cycle(nodes)):
        try:
            with client.channel:
                for answer in client.stream(log="ledger", whole_topic=True, start=pb.START_EARLIEST, position=position,
                                            heartbeat_ms=250):
                    equal((answer.gap, answer.lost_records), ("", 0), "what gRPC reports as lost")
                    position = answer.position or position
                    yield [(int(answer.log.partition("@")[2] or 0), record.offset, record.value) for record in answer.records]
        except grpc.RpcError as error:
            true(error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED), str(error))
        yield []


def over_http(nodes):
    position, tls = "-1", nodes[0].cluster.tls()
    for node in itertools.cycle(nodes):
        records = []
        with contextlib.suppress(OSError, http.client.HTTPException):
            answer = web.ask(node.http_port, tls=tls, host=node.host,
                             path=f"/v1/stream/ledger?partitions=all&view=records&live=long-poll&timeout=1&offset={position}")
            true(answer.status in (200, 204, 503), f"HTTP answers {answer.status}: {answer.body[:300]}")
            position = answer.headers["Stream-Next-Offset"] or position
            records = answer.json() if answer.status == 200 else []
        yield [(record["partition"], record["offset"], record["value"].encode()) for record in records]


def follow(reader, seen, stop):
    with contextlib.closing(reader):
        for records in reader:
            seen.extend(records)
            if stop.wait(0 if records else 0.05):
                return


class Tellers:
    """The processes of teller.py."""

    def __init__(self, cluster, stack, protocol):
        self._cluster, self._stack, self._protocol, self.current = cluster, stack, protocol, {}
        self.exit_codes = {teller.FENCED, teller.STRANDED, teller.REPLACED}
        for name in "ann", "bob", "cy":
            self.start(name)

    def start(self, name):
        protocol = self._protocol if self._protocol != "both" else "consumer" if name == "cy" else "classic"
        self.current[name] = self._stack.enter_context(subprocess.Popen([
            "setpriv", "--pdeathsig", "KILL", sys.executable, "-B", teller.__file__,
            json.dumps(settings(self._cluster)), name, self._cluster.workspace.path, protocol]))
        self._stack.callback(self.current[name].kill)

    def restart_ended(self):
        for name, process in self.current.items():
            if process.poll() is not None:
                true(process.returncode in self.exit_codes, f"{name} ends with {process.returncode}")
                self.start(name)

    def frozen(self):
        """The name of a frozen teller, or None."""
        for name, process in self.current.items():
            with contextlib.suppress(ChildProcessError):
                if os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WNOHANG):
                    return name
        return None


class Bank:
    """Orders transfers, and compares them with what the readers get."""

    def __init__(self, cluster, stack, protocol="classic"):
        self.cluster, self.tellers = cluster, Tellers(cluster, stack, protocol)
        self.expected = collections.Counter()  # of (transfer, account, amount)
        self._chance, self._numbers = random.Random(1), itertools.count()
        self._producer = confluent.Producer(settings(cluster, enable_idempotence=True, message_timeout_ms=0))
        self._producer.list_topics("transfers", HANG)
        readers = {"Kafka": over_kafka(cluster), "gRPC": over_grpc(cluster.nodes), "HTTP": over_http(cluster.nodes)}
        self.seen = {port: [] for port in readers}
        pool, stop = stack.enter_context(concurrent.futures.ThreadPoolExecutor(len(readers))), threading.Event()
        stack.callback(stop.set)
        self._jobs = [pool.submit(follow, reader, self.seen[port], stop) for port, reader in readers.items()]

    def until(self, holds, what):
        def step():
            self.tellers.restart_ended()
            return any(job.result() for job in self._jobs if job.done()) or holds()
        return within(30, step, what)

    def order(self, count=TRANSFERS, seconds=HANG):
        for number in itertools.islice(self._numbers, count):
            (payer, payee), amount = self._chance.sample(range(ACCOUNTS), 2), self._chance.randrange(1, 1000)
            self.expected.update([(number, payer, -amount), (number, payee, amount)])
            self._producer.produce("transfers", json.dumps([number, payer, payee, amount]), partition=number % PARTITIONS,
                                   on_delivery=lambda error, _: equal(error, None, "the error of a transfer"))
        equal(self._producer.flush(seconds), 0, "transfers without a report")

    def fates(self):
        """The last word of the tellers on each attempt."""
        return dict(line.split() for line in (self.cluster.workspace.path / "journal").read_text().split("\n")[:-1])

    def audit(self):
        for port, seen in self.seen.items():
            # How long a backlog takes depends on the machine, so only a standstill fails.
            while (count := len(seen)) < len(self.expected):
                counts = {name: len(records) for name, records in self.seen.items()}
                self.until(lambda seen=seen, count=count: len(seen) > count,
                           f"more of {len(self.expected)} entries are read over {port}, after {counts}")
            self.compare(list(seen), port)

    def compare(self, records, where):
        entries, fates = [json.loads(value) for _, _, value in records], self.fates()
        attempts = collections.Counter(entry[0] for entry in entries)
        equal([each for each in attempts if fates.get(each, "aborted") == "aborted"], [], f"{where}: aborted attempts")
        equal([each for each, count in attempts.items() if count != 2], [], f"{where}: torn attempts")
        equal([each for each in fates.keys() - attempts.keys() if fates[each] == "committed"], [], f"{where}: lost commits")
        equal(sum(entry[3] for entry in entries), 0, f"{where}: the sum of all accounts")
        found = collections.Counter(tuple(entry[1:]) for entry in entries)
        equal((found - self.expected, self.expected - found), ({}, {}), f"{where}: surplus and missing entries")
        true(sorted(records, key=lambda record: record[0]) == sorted(self.seen["Kafka"]), f"{where}: other offsets or order")

    def reread(self, reader, where):
        records = []
        with contextlib.closing(reader):
            self.until(lambda: records.extend(next(reader)) or len(records) >= len(self.expected), f"all is read: {where}")
        self.compare(records, where)
