"""The loads of chaos.py that begin after the upgrade: logins, a compacted log, the bank, and HTTP workers.

Also the history of the log "busy".
"""

import concurrent.futures
import contextlib
import itertools
import random
import signal
import subprocess
import time

import confluent_kafka as confluent
import grpc
from confluent_kafka.admin import AdminClient

from harness import clusters
from harness.checks import HANG, equal, true, within
from harness.clients.history import History
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas
from harness.kafka.bank import Bank, settings
from harness.kafka.kafkaclients import stored
from harness.programs.teller import PARTITIONS, REPLACED
from harness.security import passwords
from harness.workers import exampleworkers

MAX_BACKLOG = 20 * PARTITIONS  # entries of the ledger that are ordered, but not booked
USER, PASSWORD, FORMER_PASSWORD = "updater", "the second secret", "the first secret"


def update(offset):
    """The key and the value at an offset. Some keys are rare, so old packs keep a few records."""
    chance = random.Random(offset)
    key = b"%d" % chance.randrange(chance.choice([20, 20, 20, 500]))
    return key, None if chance.random() < 0.1 else chance.randbytes(500)


class Names(History):
    """A history of values without their padding, which would take gigabytes. It also has the time of each request."""

    def __init__(self):
        super().__init__()
        self.sent_at = {}  # by the offset of the first record
        self._times = {}

    def sent(self, values):
        self._times[values[0]] = time.monotonic()
        super().sent([value.rstrip(b"x") for value in values])

    def acked(self, values, first):
        self.sent_at[first] = self._times.pop(values[0])
        super().acked([value.rstrip(b"x") for value in values], first)


class Logins:
    """Creates the user of `Updates`, with stored rules, and tries its current and its former password over gRPC."""

    def __init__(self, cluster: kafkas.Cluster) -> None:
        self.cluster, self.answered = cluster, 0
        with cluster.policy.open("a") as policy:
            policy.write(f"p, root, *, access\n{exampleworkers.RULES}")
        question = pb.CheckAccessRequest(object="default", action="access")
        within(15, lambda: all(rpc.AccessStub(Client(node).channel).CheckAccess(question, timeout=HANG).allowed
                               for node in cluster.nodes), "the servers have loaded the rules")
        administrator = passwords.Administrator(cluster.leader(60))
        administrator.create(USER, FORMER_PASSWORD, produce="latest", describe="latest")
        equal(list(administrator.rotate(USER, PASSWORD).unconfirmed), [], "servers that lack the new password")

    def attempt(self) -> None:
        """A server may give no answer, but never a wrong one."""
        try:
            self.compare(random.choice(self.cluster.nodes), timeout=3)
            self.answered += 1
        except grpc.RpcError as error:
            if error.code() not in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED):
                raise

    @staticmethod
    def compare(node: clusters.Node, timeout: float = HANG) -> None:
        def may_write(password: str) -> bool | None:
            """None if the password is refused."""
            with passwords.User(node, USER, password).channel as channel:
                try:
                    question = pb.CheckAccessRequest(object="latest", action="produce")
                    return rpc.AccessStub(channel).CheckAccess(question, timeout=timeout).allowed
                except grpc.RpcError as error:
                    if error.code() != grpc.StatusCode.UNAUTHENTICATED:
                        raise
                    return None
        equal(may_write(PASSWORD), True, f"the answer of {node.id} to the current password")
        equal(may_write(FORMER_PASSWORD), None, f"the answer of {node.id} to the former password")


class Updates:
    """An idempotent Kafka producer, which logs in with SCRAM, updates and deletes keys of the compacted log "latest"."""

    def __init__(self, cluster):
        Client(cluster.leader(60)).create("latest", compact="TOGGLE_ON", compact_after_ms=-1, tombstone_retention_ms=60_000)
        cluster.await_topic("latest", 1)
        self.sent = self.acknowledged = 0
        self._producer = confluent.Producer(settings(
            cluster, who=USER, token=PASSWORD, sasl_mechanism="SCRAM-SHA-256", enable_idempotence=True, message_timeout_ms=0))

    def write(self):
        for key, value in map(update, range(self.sent, self.sent + 10)):
            self._producer.produce("latest", value, key, on_delivery=self._report)
        self.sent += 10
        equal(self._producer.flush(3 * HANG), 0, "updates without a report")

    def _report(self, error, message):
        equal((error, message.offset()), (None, self.acknowledged), "the error and offset of an update")
        self.acknowledged += 1

    @staticmethod
    def compare(node):
        """Each key has its latest value, on a server that gets no updates. Returns the log's end."""
        found = {}
        for record in stored(node, "latest"):
            found[record.key] = None if record.has_null_value else record.value
            true((record.key, found[record.key]) == update(record.offset), f"{node.id} has another update at {record.offset}")
        end = Client(node).offsets("latest")[1]
        wrong = [key for key, value in dict(map(update, range(end))).items() if found.get(key) != value]
        equal(wrong, [], f"keys without their latest value on {node.id}")
        return end


class Transfers:
    """Keeps the tellers of kafka_bank.py busy."""

    def __init__(self, cluster, stack):
        for topic in "transfers", "ledger":
            cluster.create(topic, PARTITIONS)
        # A teller is killed when the thread ends that has started it.
        self._thread = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
        self.bank = Bank(cluster, stack, "both")
        self.bank.tellers.exit_codes.remove(REPLACED)  # no two live tellers have the same name here
        self._victims = itertools.cycle(self.bank.tellers.current)

    def order(self):
        self._thread.submit(self._order).result()

    def audit(self):
        self._thread.submit(self._audit).result()

    def _audit(self):
        try:
            self.bank.audit()
        except AssertionError:
            self._explain()
            raise

    def await_both_protocols(self) -> None:
        """The audit would also pass if the tellers of one protocol did all the work."""
        admin = AdminClient(settings(self.bank.cluster))

        def all_have_partitions() -> bool:
            group = admin.describe_consumer_groups(["tellers"], request_timeout=HANG)["tellers"].result()
            owners = sorted(member.group_instance_id or "" for member in group.members if member.assignment.topic_partitions)
            return (group.type, owners) == (confluent.ConsumerGroupType.CONSUMER, ["", "ann", "bob"])
        self._thread.submit(self.bank.until, all_have_partitions, "tellers of both protocols have partitions").result()

    def _explain(self):
        """Prints what the tellers wait for, and what the cluster knows of them."""
        cluster = self.bank.cluster
        for name, process in self.bank.tellers.current.items():
            print(f"the stack and the sockets of {name}:", flush=True)
            process.send_signal(signal.SIGUSR1)
            sockets = subprocess.check_output(["ss", "-tnpo"], text=True, timeout=HANG).splitlines()
            print(*(line for line in sockets if f"pid={process.pid}," in line), sep="\n", flush=True)
        subprocess.run(["tail", "-n", "30", "journal", "faults.log"], cwd=cluster.workspace.path, timeout=HANG)
        for words in ["cluster", "status"], ["transaction", "list"], ["group", "show", "tellers"]:
            print(cluster.client(*words).decode(), flush=True)

    def _order(self):
        self.bank.tellers.restart_ended()
        if len(self.bank.expected) - len(self.bank.seen["Kafka"]) < MAX_BACKLOG:
            self.bank.order(PARTITIONS, seconds=3 * HANG)
        if random.random() < 0.1:
            self.bank.tellers.current[name := next(self._victims)].kill()
            self.bank.tellers.start(name)

    @staticmethod
    def ledger(node):
        return [(partition, record.offset, record.value)
                for partition in range(PARTITIONS) for record in stored(node, "ledger", partition)]

    def compare_restored(self, cluster):
        """At any restore point, the group has passed exactly the transfers that are booked. Returns the ledger."""
        ledger = self.ledger(cluster.leader())
        with cluster.raw() as raw:
            passed = sum(max(0, raw.committed("tellers", "transfers", each).committed_offset) for each in range(PARTITIONS))
        equal(len(ledger), 2 * passed, "entries of the restored ledger")
        within(15, lambda: set(ledger) <= set(self.bank.seen["Kafka"]), "the restored ledger has only what readers got")
        return ledger


class Invoices:
    """Three workers of Examples/http-workers turn orders into invoices, and are killed now and then."""

    def __init__(self, cluster: kafkas.Cluster, stack: contextlib.ExitStack) -> None:
        self.cluster, self.orders = cluster, 0
        passwords.Administrator(cluster.leader(60)).create(exampleworkers.USER, exampleworkers.PASSWORD)
        for log in "orders", "invoices":
            Client(cluster.leader(60)).create(log, content_type="application/json")
            cluster.await_topic(log, 1)
        self._producer = confluent.Producer(settings(cluster, enable_idempotence=True, message_timeout_ms=0))
        self._thread = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))  # outlives the workers
        self._workers: list[exampleworkers.Worker] = list(self._thread.map(self._start, range(3)))

    def _start(self, number: int) -> exampleworkers.Worker:
        workspace, nodes = self.cluster.workspace, self.cluster.nodes
        urls = [f"https://{node.host}:{node.http_port}" for node in nodes[number:] + nodes[:number]]
        return exampleworkers.Worker(workspace, [*exampleworkers.command("javascript", workspace), f"worker-{number}", *urls])

    def order(self) -> None:
        for record in map(exampleworkers.order, range(self.orders, self.orders + 5)):
            self._producer.produce("orders", record.value, record.key or None)
        equal(self._producer.flush(3 * HANG), 0, "orders without a report")
        self.orders += 5
        if random.random() < 0.02:
            random.choice(self._workers).kill()
        list(self._thread.map(exampleworkers.Worker.supervise, self._workers))

    def await_invoices(self) -> None:
        orders = self.orders
        within(30, lambda: Client(self.cluster.leader(60)).offsets("invoices")[1] >= orders, "the HTTP workers catch up")
