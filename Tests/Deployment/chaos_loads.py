"""The loads of chaos.py that begin after the upgrade: a compacted log, the bank with its transactions, and HTTP workers."""

import concurrent.futures
import contextlib
import itertools
import random
import signal
import subprocess

import confluent_kafka as confluent

import exampleworkers
import kafkas
import passwords
from checks import HANG, equal, true, within
from kafka_bank import PARTITIONS, Bank, settings
from kafkaclients import stored
from logclient import Client
from stubs import log_pb2 as pb, log_pb2_grpc as rpc
from teller import REPLACED

MAX_BACKLOG = 20 * PARTITIONS  # entries of the ledger that are ordered, but not booked


def update(offset):
    """The key and the value at an offset. Some keys are rare, so old packs keep a few records."""
    chance = random.Random(offset)
    key = b"%d" % chance.randrange(chance.choice([20, 20, 20, 500]))
    return key, None if chance.random() < 0.1 else chance.randbytes(500)


class Updates:
    """An idempotent Kafka producer updates and deletes keys of the compacted log "latest"."""

    def __init__(self, cluster):
        Client(cluster.leader(60)).create("latest", compact="TOGGLE_ON", compact_after_ms=-1, tombstone_retention_ms=60_000)
        cluster.await_topic("latest", 1)
        self.sent = self.acknowledged = 0
        self._producer = confluent.Producer(settings(cluster, enable_idempotence=True, message_timeout_ms=0))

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
        with cluster.policy.open("a") as policy:
            policy.write(f"p, root, *, access\n{exampleworkers.RULES}")
        question = pb.CheckAccessRequest(object="default", action="access")
        within(15, lambda: all(rpc.AccessStub(Client(node).channel).CheckAccess(question, timeout=HANG).allowed
                               for node in cluster.nodes), "the servers have loaded the rules")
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
