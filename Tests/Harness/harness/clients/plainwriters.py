"""Writers without idempotence, which repeat no request and so hide no failure."""

import contextlib
import http.client
import itertools
import json
import select
import threading
import time

import grpc

from harness import clusters
from harness.checks import HANG, equal, scaled, true, within
from harness.clients import stubs
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import rawkafka

LOG = "orders"
TASKS = 10_000
# Each says that nothing was written.
REFUSALS = ("DRAINING", "NOT_READY", "NOT_MEMBER", "NOT_LEADER", "NO_LEADER")
_numbers = itertools.count()


class Refused(Exception):
    """The server has certainly not written the request."""


def has_ended(connection):
    """Clients look before they use a connection again. Call it after a response, when nothing else can arrive."""
    watch = select.poll()
    watch.register(connection, select.POLLIN)
    return bool(watch.poll(0))


class Writer(threading.Thread):
    """Writes at one server until `is_done` is set, or a request fails."""

    def __init__(self, node):
        super().__init__(daemon=True, name=f"{type(self).__name__}-{node.id}-{next(_numbers)}")
        self.node, self.client = node, Client(node)
        self.is_done = self.may_be_refused = False
        self.count, self.problem = 0, None
        self.pause = 0.0  # seconds before each request
        self.records = {}  # the acknowledged values with their offsets; None if the answer has none
        self.values = self.next_values()

    def next_values(self):
        for number in itertools.count():
            time.sleep(self.pause)
            yield f"{self.name}:{number}".encode()

    def run(self):
        try:
            self.prepare()
            while not self.is_done:
                self.write(next(self.values))
        except Refused as error:
            self.refused(str(error))
        except grpc.RpcError as error:
            failure = stubs.Failure(error)
            if failure.info.reason in REFUSALS if failure.info else "failed to connect" in failure.message:
                self.refused(failure.message)
            else:
                self.problem = f"{failure.info.reason if failure.info else failure.code}: {failure.message}"
        except Exception as error:
            self.problem = repr(error)
        finally:
            self.client.channel.close()

    def prepare(self):
        pass

    def refused(self, why):
        self.problem = None if self.may_be_refused else f"refused: {why}"

    def acknowledged(self, value, offset=None):
        self.records[value] = offset
        self.count += 1


class Unary(Writer):
    def write(self, value):
        self.acknowledged(value, self.client.produce(LOG, value).offset)


class Stream(Writer):
    """Has three requests in flight."""

    def write(self, first):
        sent, window = [], threading.Semaphore(3)

        def requests():
            for value in itertools.chain([first], self.values):
                if not window.acquire(timeout=HANG) or self.is_done:
                    return
                sent.append(value)
                yield request(LOG, value)
        for number, answer in enumerate(self.client.log.ProduceStream(requests())):
            self.acknowledged(sent[number], answer.offset)
            window.release()
        equal(self.count, len(sent), "number of answers")


class HTTP(Writer):
    """Keeps its connection, as long as the server does."""

    def prepare(self):
        self.connection = http.client.HTTPSConnection(
            "localhost", self.node.http_port, context=self.node.cluster.tls(), timeout=HANG)

    def write(self, value):
        if self.connection.sock is None or has_ended(self.connection.sock):
            self.connection.close()
            try:
                self.connection.connect()
            except OSError as error:
                raise Refused(error) from error
        self.connection.request("POST", f"/v1/records/{LOG}", json.dumps({"value": value.decode()}).encode())
        response = self.connection.getresponse()
        answer = json.loads(response.read())
        if answer.get("reason") in REFUSALS:
            raise Refused(answer)
        true("offset" in answer and response.status < 300, f"{response.status} {answer}")
        self.acknowledged(value, int(answer["offset"]))


class Cursor(Writer):
    """A commit that is lost or repeated would make the next one fail."""

    revision = 0

    def write(self, value):
        self.revision = self.client.cursors.CommitCursor(pb.CommitCursorRequest(
            log=LOG, name=self.name, metadata=value.decode(), expected_revision=self.revision), timeout=HANG).revision
        self.count += 1


class GroupMember(Writer):
    """Commits one task at a time, with an output."""

    def prepare(self):
        self.groups = rpc.GroupsStub(self.client.channel)
        self.member = self.groups.JoinGroup(pb.JoinGroupRequest(
            group=self.name, config=pb.GroupConfig(logs=["tasks"], slots=1), session_ms=300_000), timeout=HANG)

    def write(self, value):
        slot = self.member.slots[0]
        progress = pb.GroupProgress(epoch=slot.epoch, from_position=slot.position, to_position=slot.position + 1)
        self.member = self.groups.CommitGroup(pb.CommitGroupRequest(
            group=self.name, member_id=self.member.member_id, progress=[progress], appends=[request(LOG, value)]), timeout=HANG)
        true(not self.member.duplicate, "the commit was stored before")
        self.acknowledged(value)


class Kafka(Writer):
    """In Kafka's protocol only the leader takes writes. A server that sends the client on has written nothing: an unknown
    outcome would be REQUEST_TIMED_OUT."""

    def prepare(self):
        self.connection, self.tls = None, self.node.cluster.tls()

    def write(self, value):
        while self.connection is None or has_ended(self.connection.socket):
            self.connection = within(15, self.connect, f"{self.name} finds the leader")
        error = self.send(value)
        if error:
            true(error in ("NOT_LEADER_OR_FOLLOWER", "NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE"), error)
            self.connection.close()
            self.connection = None
            time.sleep(0.02)  # a client's back-off

    def connect(self):
        for node in [self.node, *self.node.cluster.up()]:
            with contextlib.suppress(OSError), rawkafka.Connection(node.host, node.kafka_port, self.tls) as connection:
                answer = connection.ask("Metadata", topics=[{"name": LOG}])
                leaders = [partition.leader_id for partition in answer.topics[0].partitions]
                for broker in answer.brokers:
                    if broker.node_id in leaders:
                        found = rawkafka.Connection(broker.host, broker.port, self.tls)
                        found.ask("ApiVersions", 0)
                        return found
        return None

    def send(self, value):
        answer = self.connection.produce(LOG, rawkafka.batch(value))
        if not answer.error_code:
            self.acknowledged(value, answer.base_offset)
        return rawkafka.error(answer)


class KafkaOffsets(Kafka):
    def send(self, value):
        answer = self.connection.commit(self.name, LOG, 0, metadata=value.decode())
        self.count += not answer.error_code
        return rawkafka.error(answer)


class Load:
    """Writers on all ports of the servers. Use it with `with`: at the end, the log must have just what was acknowledged."""

    def __init__(self, cluster):
        self.cluster, self.writers = cluster, []

    def __enter__(self):
        self.client = Client(self.cluster.leader())
        self.client.create(LOG)
        self.client.create("tasks")
        self.client.produce("tasks", *[b"t"] * TASKS)
        nodes = self.cluster.up()
        # These follow the leader, wherever they begin.
        self.start((Kafka, KafkaOffsets), nodes[:scaled(1, len(nodes))])
        self.begin(*nodes)
        return self

    def begin(self, *nodes):
        for node in nodes:
            within(15, lambda node=node: clusters.end_offset(node) is not None, f"{node.id} is a member")
        self.start((Unary, Stream, HTTP, Cursor, GroupMember), nodes)
        self.go_on()

    def start(self, kinds, nodes):
        for kind, node in itertools.product(kinds, nodes):
            self.writers.append(kind(node))
            self.writers[-1].start()

    @contextlib.contextmanager
    def paced(self):
        """For the long wait while a server starts. Call `go_on` before the next change, so that it meets writes in flight."""
        for writer in self.writers:
            writer.pause = scaled(0.5, 0.0)
        yield
        for writer in self.writers:
            writer.pause = 0.0

    def go_on(self):
        """Waits until each writer has an answer to a request that it has sent from now on."""
        goals = [(writer, writer.count + (4 if isinstance(writer, Stream) else 2)) for writer in self.writers]
        within(15, lambda: self.check() or all(writer.count >= goal or not writer.is_alive() for writer, goal in goals),
               "all writers go on")
        self.check()

    def check(self):
        problems = [f"{writer.name}: {writer.problem}" for writer in self.writers if writer.problem]
        true(not problems, "\n".join(problems))

    @contextlib.contextmanager
    def leaving(self, node):
        """For a step in which `node` stops or is removed. Its own clients may be refused, and end."""
        own = [writer for writer in self.writers if writer.node is node and not isinstance(writer, Kafka)]
        for writer in own:
            writer.may_be_refused = True
        yield
        self.end(own)
        self.go_on()

    @staticmethod
    def end(writers):
        for writer in writers:
            writer.is_done = True
        within(15, lambda: not any(writer.is_alive() for writer in writers), "each request has an answer")

    def __exit__(self, error, *_):
        self.end(self.writers)
        if error:
            return self.cluster.print_logs()
        self.check()
        stored = Client(self.cluster.leader()).read(LOG)
        acknowledged = {value: offset for writer in self.writers for value, offset in writer.records.items()}
        equal(set(stored) ^ set(acknowledged), set(), "records that are lost, or stored without an acknowledgement")
        equal(len(stored), len(acknowledged), "number of records")
        equal([value for value, offset in acknowledged.items() if offset is not None and stored[offset] != value], [],
              "records at other offsets than acknowledged")
        for writer in self.writers:
            equal([value for value in stored if value in writer.records], list(writer.records), f"order of {writer.name}")
        return None
