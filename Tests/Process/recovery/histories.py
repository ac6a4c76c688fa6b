"""What clients hold from before a restore, a recovery, an accepted loss or a repair is not taken for something new.

histories.py [CHECK ...]
"""

import base64
import shutil
import sys

from grpc import StatusCode as Code
import distlog
from harness import checks, clusters, servers
from harness.checks import equal, true
from harness.clients import rawgrpc, streams
from harness.clients.logclient import Client, request
from harness.clients.pythonlibrary import client as library, raises
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc, status_pb2
from harness.storage.folderdamage import tear
from harness.storage.offlinetools import confirm, distlogd

check = checks.Checks()
FAILED = Code.FAILED_PRECONDITION
LOGS = ("default", "orders")


def producer(client, name=""):
    answer = rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest(name=name), timeout=30)
    return {"producer_id": answer.producer_id, "producer_epoch": answer.producer_epoch}


def commit(client, **fields):
    return client.cursors.CommitCursor(pb.CommitCursorRequest(name="c", **fields), timeout=30).revision


class Held:
    """Writes `word` to each log, and keeps all that clients get on the way."""

    def __init__(self, node, word):
        client = Client(node)
        self.word = word
        self.anonymous, self.named = producer(client), producer(client, "billing")
        self.offset = client.produce("default", word, **self.anonymous).offset
        client.produce("orders", word, **self.named)
        self.revision = commit(client)
        client.delete("short")
        client.create("short")
        written = streams.Stream(node, streams.BYTES, "short").post(word).headers["stream-next-offset"]
        streams.Stream(node, name="short").get(f"offset={written}")
        self.log_id = next(client.stream(log="short")).log_id
        self.position = client.in_order(*LOGS)[1][-1].position
        self.reads = {log: list(client.stream(log=log, stop=pb.STOP_END))[-1] for log in LOGS}
        self.headers = {log: streams.Stream(node, name=log).get().headers for log in LOGS}
        events = streams.Stream(node, name="orders").events(f"view=records&offset={self.offset}")
        events.next()
        self.event_id = events.last_id
        events.response.close()

    def resume(self, client, log):
        read = self.reads[log]
        return client.read(log, start=pb.START_OFFSET, offset=read.next_offset, log_id=read.log_id, history=read.history)

    def get(self, node, log, status):
        return streams.Stream(node, name=log).get(f"offset={self.headers[log]['stream-next-offset']}", status)

    def is_refused(self, node):
        client = Client(node)
        for identity in self.anonymous, self.named:
            for sequence in 0, 1:
                expect(
                    lambda s=sequence, i=identity: client.produce("default", b"x", sequence=s, **i), FAILED, "PRODUCER_UNKNOWN"
                )
        expect(lambda: commit(client, expected_revision=self.revision), FAILED, "REVISION_MISMATCH")
        read = self.reads["default"]
        expect(lambda: commit(client, next_offset=read.next_offset, history=read.history), FAILED, "POSITION_MISMATCH")
        expect(lambda: client.read("short", log_id=self.log_id), Code.NOT_FOUND, "LOG_NOT_FOUND")
        expect(lambda: client.in_order(*LOGS, position=self.position), FAILED, "POSITION_MISMATCH")
        for log in LOGS:
            expect(lambda log=log: self.resume(client, log), FAILED, "POSITION_MISMATCH")
            equal(self.get(node, log, 410).reason(), "POSITION_MISMATCH")
            streams.Stream(node, name=log).get(status=200, if_none_match=self.headers[log]["etag"])
        streams.Stream(node, name="orders").get("view=records&live=sse", 410, last_event_id=self.event_id)

    def works(self, node, later):
        client = Client(node)
        repeated = client.produce("default", self.word, **self.anonymous)
        equal((repeated.duplicate, repeated.offset), (True, self.offset), "the answer to a repeated request")
        for log in LOGS:
            equal(self.resume(client, log), later)
            equal(self.get(node, log, 200).body, b"".join(later))
        streams.Stream(node, name="orders").events("view=records", last_event_id=self.event_id).response.close()


def begin(workspace, count):
    flags = [*clusters.CALM, "--listen-http", "127.0.0.1:0"]
    cluster = clusters.Cluster(workspace, count=count, expected=count, seeds=count, flags=flags).start()
    client = Client(cluster.leader(60))
    client.create("orders")
    client.create("short")
    return cluster, Held(cluster.leader(60), b"kept")


def go_on(node, kept, *abandoned):
    """Checks the old clients, before and after new ones have taken the same indexes and offsets. Returns the new ones."""
    client = Client(node)
    commit(client, expected_revision=kept.revision)
    equal(client.read("short", log_id=kept.log_id), [b"kept"])
    true(client.produce("orders", b"kept", **kept.named).duplicate, "the named producer is known")
    for held in abandoned:
        held.is_refused(node)
    new = Held(node, b"new")
    for held in abandoned:
        held.is_refused(node)
    kept.works(node, [b"new"])
    new.works(node, [])
    equal(client.in_order(*LOGS, position=new.position)[0], [])
    equal(client.produce("short", b"next", sequence=1, **kept.anonymous).offset, 1)
    return new


@check
def a_backup_is_restored_again_and_again(workspace):
    cluster, kept = begin(workspace, 1)
    node, backup = cluster.nodes[0], workspace.path / "backup"
    cluster.client("backup", str(backup))
    abandoned = [Held(node, b"lost")]
    for flags in ["--keep-cluster-id"], ["--keep-cluster-id"], []:
        node.kill()
        shutil.rmtree(node.data)
        distlogd("restore", backup, "--data-dir", node.data, *flags)
        abandoned.append(go_on(cluster.start().leader(60), kept, *abandoned))
    node.terminate()
    abandoned.pop().works(cluster.start().leader(60), [])
    abandoned.pop().is_refused(node)


@check
def a_consumer_does_not_commit_what_a_restore_gave_up(workspace):
    cluster, _ = begin(workspace, 1)
    node, backup = cluster.nodes[0], workspace.path / "backup"
    cluster.client("backup", str(backup))
    Client(node).produce("", b"lost", b"lost")
    with library(cluster) as log:
        records = log.consume(cursor="c", commit_every=600)
        equal([next(records).value for _ in range(3)], [b"kept", b"lost", b"lost"])
        node.kill()
        shutil.rmtree(node.data)
        distlogd("restore", backup, "--data-dir", node.data, "--keep-cluster-id")
        Client(cluster.start().leader(60)).produce("", b"a", b"b")
        raises(distlog.DistlogError, log.close, "was not moved")
    # The first run commits inside a batch that ends in a later history.
    equal(cluster.client("consume", "--cursor", "c", "-n", "1"), b"kept\n")
    equal(cluster.client("consume", "--cursor", "c"), b"a\nb\n")


@check
def a_server_that_was_behind_is_recovered(workspace):
    cluster, kept = begin(workspace, 3)
    node = next(node for node in cluster.nodes if node is not cluster.leader(60))
    Client(node).read("short")
    node.kill()
    lost = Held(cluster.leader(60), b"lost")
    for other in cluster.nodes:
        other.kill()
    confirm("recover", node)
    go_on(cluster.start([node]).leader(60), kept, lost)


@check
def a_loss_is_accepted(workspace):
    cluster, kept = begin(workspace, 3)
    leader = cluster.leader(60)
    behind, torn = [node for node in cluster.nodes if node is not leader]
    for node in behind, torn:
        Client(node).read("short")
    torn.kill()
    shutil.copytree(torn.data, workspace.path / "earlier")
    torn.start()
    behind.kill()
    lost = Held(cluster.leader(60), b"lost")
    for node in cluster.nodes:
        node.kill()
    shutil.rmtree(torn.data)
    (workspace.path / "earlier").rename(torn.data)
    tear(torn)
    # These readers arrive before the server knows of the loss.
    client = Client(behind.start())
    waiting = [
        client.stream(offset=2, history=0, heartbeat_ms=250),
        client.stream(logs=["*"], position=lost.position, heartbeat_ms=250),
    ]
    for reader in waiting:
        true(next(reader).heartbeat, "the reader waits")
    confirm("accept-loss", torn)
    go_on(cluster.start([torn]).leader(60), kept, lost)
    for reader in waiting:
        expect(lambda reader=reader: any(answer.records for answer in reader), FAILED, "POSITION_MISMATCH")
    equal([value for _, _, value in client.in_order(*LOGS, position=kept.position)[0]], [b"new", b"new"])


@check
def a_repair_cuts_the_log(workspace):
    cluster, kept = begin(workspace, 1)
    node = cluster.nodes[0]
    Client(node).produce("short", b"MARKMARK")
    lost = Held(node, b"lost")
    node.terminate()
    store = next(node.data.glob("logs/*/*.store"))
    store.write_bytes(store.read_bytes().partition(b"MARKMARK")[0])
    distlogd("verify", node.data, "--repair", "--confirm", store.parent.name)
    go_on(cluster.start().leader(60), kept, lost)


@check
def a_stream_does_not_call_resent_records_not_written(workspace):
    node = workspace.server().start()
    client = Client(node)
    old, fenced = producer(client), producer(client, "billing")
    client.produce("", b"x", **fenced)
    producer(client, "billing")
    for sequence in range(66):
        client.produce("", b"x", sequence=sequence, **old)
    for fields, reason, told in [
        (old, "SEQUENCE_TOO_OLD", None),
        ({"producer_id": 999}, "PRODUCER_UNKNOWN", "not_written_by_this_call"),
        (fenced, "PRODUCER_FENCED", "not_written_by_this_call"),
        ({**old, "sequence": 99}, "SEQUENCE_GAP", "not_written"),
    ]:
        call = client.log.ProduceStream(iter([request("", b"x", **fields)]), timeout=30)
        equal(expect(call.next, FAILED, reason).info.metadata.get("unanswered"), told, reason)
    # The Swift client of 1.0 needs this answer to get a new id.
    with rawgrpc.Connection(node.address, workspace.certificate("root"), timeout=30) as connection:
        unknown = request("", b"x", producer_id=999).SerializeToString()
        reply = connection.reply(connection.start("/log.v1.Log/ProduceStream", unknown, True, ("user-agent", "distlog-swift")))
    status = status_pb2.Status.FromString(base64.b64decode(reply.header("grpc-status-details-bin") + "=="))
    equal(status_pb2.ErrorInfo.FromString(status.details[0].value).metadata["unanswered"], "not_written")


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
