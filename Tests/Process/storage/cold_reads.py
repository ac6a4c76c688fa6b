"""No event loop waits for the disk, whatever the page cache lacks. `make chaos` has the same guard under all its faults."""

import concurrent.futures
import contextlib
import struct
import sys
from collections.abc import Iterator

import confluent_kafka as confluent
import grpc

from harness import checks, clusters, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients import stubs, web
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkaclients, kafkas
from harness.kafka.kafkaclients import stored
from harness.security import passwords
from harness.storage.loopguard import LoopGuard
from harness.storage.packedlogs import crc32c
from harness.storage.packfiles import await_cleaning, sole_packs

check = checks.Checks()
SMALL_FILES = ["--storage-segment-bytes", "1MiB"]
VALUES = [b"%d " % number * 2500 for number in range(100, 340)]  # of 10 kB; they fill two segments


@contextlib.contextmanager
def guarded(cluster: clusters.Cluster, misses_every: int = 0) -> Iterator[dict[clusters.Node, LoopGuard]]:
    guards = {node: LoopGuard(node, misses_every) for node in cluster.nodes}
    try:
        yield guards
    finally:
        for guard in guards.values():
            guard.check()


def fill(client: Client, log: str) -> None:
    for first in range(0, len(VALUES), 10):
        client.produce(log, *VALUES[first:first + 10])


def consume(node: clusters.Node, offset: int, log: str = "") -> bytes:
    return Client(node).log.Consume(pb.ConsumeRequest(log=log, offset=offset), timeout=HANG).record.value


def term(node: clusters.Node) -> int:
    return clusters.servers_of(node).term


@check
def only_its_consumer_waits_for_a_slow_read(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM)
    with guarded(cluster) as guards, concurrent.futures.ThreadPoolExecutor(1) as pool:
        leader = cluster.start().await_followers().leader()
        client, guard, before = Client(leader), guards[leader], term(leader)
        fill(client, "")
        cluster.await_same_end()
        guard["cold_bytes"], guard["holds_reads"] = 1 << 20, 1
        try:
            slow = pool.submit(consume, leader, 55)
            within(15, lambda: guard["held"], "the read has begun")
            guard.check()
            testclock.rest(3.5)  # longer than any election timeout
            equal(client.produce("", b"new").offset, len(VALUES), "the offset of a write meanwhile")
            equal(consume(leader, len(VALUES)), b"new", "the record that another consumer gets")
            guard["cold_bytes"] = 0
            equal(client.offsets(""), (0, len(VALUES) + 1), "the answer to a question that needs a reader thread")
            true(not slow.done(), "the read has not waited")
        finally:
            guard["holds_reads"] = 0
        equal(slow.result(), VALUES[55], "the record that was slow")
        equal((cluster.leader(), term(leader)), (leader, before), "leader and term")


@check
def no_write_waits_for_the_entries_of_a_lagging_follower(workspace):
    cluster = clusters.Cluster(workspace)
    with guarded(cluster) as guards:
        leader = cluster.start_without_timeouts().leader()
        lagging = next(node for node in cluster.nodes if node is not leader)
        client, guard = Client(leader), guards[leader]
        lagging.terminate()
        fill(client, "")
        guard["cold_bytes"], guard["holds_reads"] = 1 << 20, 1
        try:
            lagging.begin()
            within(15, lambda: guard["held"], "the leader reads for the follower")
            guard.check()
            client.produce("", b"new")
        finally:
            guard["holds_reads"] = 0
        lagging.await_ready()
        cluster.await_followers().await_same_end()
        equal([value for _, value in clusters.read_all(lagging)], [*VALUES, b"new"], "the follower's records")


def repeat_an_atomic_append(client: Client) -> None:
    producer = rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest(), timeout=HANG).producer_id
    requests = [request("atomic", b"a", b"b", producer_id=producer), request("", b"c")]
    first, refusals = [answer.offset for answer in client.produce_all(*requests)], set()

    def repeat():
        try:
            return client.produce_all(*requests)
        except grpc.RpcError as error:
            refusals.add(stubs.Failure(error).info.reason)
            return None
    answers = within(15, repeat, "a repeated atomic append is answered")
    equal([(answer.offset, answer.duplicate) for answer in answers], [(offset, True) for offset in first], "the answers")
    equal(refusals, {"OUTCOME_UNKNOWN"}, "refusals while its entry was read")


def write_over_kafka(cluster: kafkas.Cluster) -> None:
    for codec in "none", "zstd":
        kafkaclients.write(cluster, "batches", [{"value": value} for value in VALUES[:30]],
                           enable_idempotence=True, compression_type=codec)
    producer = confluent.Producer(cluster.librdkafka(transactional_id="teller"))
    producer.init_transactions(HANG)
    for value, end in (b"aborted", producer.abort_transaction), (b"committed", producer.commit_transaction):
        producer.begin_transaction()
        producer.produce("batches", value)
        producer.flush(HANG)
        end(HANG)


def read_on_all_ports(cluster: kafkas.Cluster, node: clusters.Node, group: str) -> None:
    client, batches = Client(node), [*VALUES[:30], *VALUES[:30], b"committed"]

    def get(path):
        answer = web.ask(node.http_port, path=path, tls=cluster.tls())
        equal(answer.status, 200, f"the status of {path}")
        return answer

    for log in "", "named":
        equal(client.read(log)[:len(VALUES)], VALUES, f"the records of {log!r}")
        equal(consume(node, 155, log), VALUES[155], f"a record in the middle of {log!r}")
        equal(client.read(log, start=0, offset=95, max_records=3)[:20], VALUES[95:115], "records in small responses")
    equal(len(client.in_order("named", "atomic", start=pb.START_EARLIEST)[0]), len(VALUES) + 2, "records of two logs")
    equal([record.value for record in stored(node, "batches")], batches, "Kafka's records over gRPC")
    equal(client.log.GetLatest(pb.GetLatestRequest(log="latest", key=b"9"), timeout=HANG).record.value, b"39", "a key's value")
    equal(get("/v1/keys/latest?key=4").json()["value"], "34", "a key's latest value over HTTP")
    true(get("/v1/stream/named?offset=-1").body.startswith(VALUES[0]), "a stream has other bytes")
    for path in "/?offset=55", "/metrics", "/v1/logs", "/v1/cluster", "/v1/consumers", "/readyz":
        get(path)
    for topic, expected in ("batches", batches), ("named", VALUES):
        with kafkaclients.member(cluster, topic, f"{group}-{topic}", fetch_max_bytes=1 << 20) as consumer:
            equal([message.value() for message in kafkaclients.take(consumer, len(expected))], expected, f"{topic} over Kafka")
    cluster.client("group", "create", group, "atomic")
    work = web.ask(node.http_port, "POST", f"/v1/groups/{group}/work", '{"worker": "w"}',
                   {"Content-Type": "application/json"}, cluster.tls())
    true(work.status == 200 and work.json()["records"], f"a worker gets {work.body}")


@check
def all_loads_work_without_a_page_cache(workspace):
    cluster = kafkas.Cluster(workspace, flags=[*clusters.CALM, *SMALL_FILES], rules="p, root, *, access")
    with guarded(cluster, misses_every=1) as guards:
        leader = cluster.start().await_followers().await_brokers().leader()
        lagging = next(node for node in cluster.nodes if node is not leader)
        client = Client(leader)
        for log in "named", "atomic", "batches":
            client.create(log)
        client.create("latest", compact="TOGGLE_ON", compact_after_ms=-1)
        lagging.terminate()
        passwords.Administrator(leader).create("user", "the first secret", consume="named")
        for log in "", "named":
            fill(client, log)
        client.log.Produce(pb.ProduceRequest(log="latest", records=[
            pb.Record(key=b"%d" % (number % 10), value=b"%d" % number) for number in range(40)]), timeout=HANG)
        repeat_an_atomic_append(client)
        lagging.flags += ["--storage-pack-after", "1s"]  # the leader keeps its segments
        lagging.start()
        cluster.await_followers().await_same_end()
        write_over_kafka(cluster.await_brokers())
        read_on_all_ports(cluster, leader, "first")
        within(15, lambda: any(lagging.data.rglob("*.pack")), "the follower has packs")
        read_on_all_ports(cluster, lagging, "second")
        cluster.client("cluster", "status")
        cluster.client("backup", str(workspace.path / "backup"))
        true(cluster.verify()["same"], "the servers have different records")
        client.truncate("named", 200)
        equal(client.read("named"), VALUES[200:], "records after a truncation")
        for node in cluster.nodes:
            equal(node.terminate(), 0, "exit code")
        true(guards[leader]["misses"], "the page cache has had everything")


@check
def a_file_system_without_nowait_reads_is_asked_what_it_has_cached(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1)
    with guarded(cluster) as guards:
        (node, guard), = guards.items()
        guard["lacks_nowait"] = 1
        fill(Client(cluster.start().leader()), "")
        guard["cold_bytes"], guard["holds_reads"] = 1 << 20, 1
        equal(consume(node, 205), VALUES[205], "a cached record")
        guard["holds_reads"] = 0
        equal(consume(node, 15), VALUES[15], "a record that is not cached")
        true(guard["misses"], "the page cache has had everything")


@check
def a_server_that_lacks_the_oldest_records_names_the_first_one_that_it_has(workspace):
    cluster = kafkas.Cluster(workspace, count=1, flags=[*clusters.CALM, *SMALL_FILES])
    node = cluster.start().leader()
    client = Client(node)
    client.create("holed")
    client.create("busy", retention_records=1)
    client.produce("holed", b"lost")
    for _ in range(20):
        client.produce("busy", bytes(1 << 18))
    await_cleaning([node])
    for value in VALUES[:100]:
        client.produce("holed", value)
    equal(node.terminate(), 0, "exit code")
    # The first pack says that it is empty.
    path = sole_packs(node)[0]
    header = path.read_bytes()[8:56] + struct.pack("<QQ", 0, 128) + bytes(56)
    path.write_bytes(b"DLPK" + struct.pack("<I", crc32c(header)) + header)
    with guarded(cluster, misses_every=1), cluster.start().await_brokers().raw() as raw:
        equal(raw.list_offset("holed", -2).offset, 1, "the earliest offset on the Kafka port")
        equal(Client(node).read("holed"), VALUES[:100], "the records from the start")


@check
def damage_outside_the_page_cache_is_reported(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1)
    with guarded(cluster, misses_every=1):
        node = cluster.start().leader()
        fill(Client(node), "")
        with open(next(node.data.rglob("*.store")), "r+b") as store:
            store.seek(store.read(1 << 20).index(VALUES[55]))
            store.write(b"?")
        try:
            consume(node, 55)
        except grpc.RpcError as error:
            equal(error.code(), grpc.StatusCode.DATA_LOSS, "the status of the read")
        else:
            raise AssertionError("a damaged record was served")
        within(15, lambda: b"CORRUPTION" in cluster.client("cluster", "status"), "the alarm is raised")


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
