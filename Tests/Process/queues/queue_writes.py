"""Writes into a queue on all ports, and the features that meet one. Usage: queue_writes.py [CHECK ...]"""

import concurrent.futures
import json
import sys
import time
import unittest

import confluent_kafka as confluent
import kafka as kafka_python
from grpc import StatusCode as Code

import distlog
from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients import pythonlibrary, web
from harness.clients.logclient import Client, request
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkaclients, kafkas
from harness.kafka.compactedtopics import read
from harness.kafka.rawkafka import Record, batch, error
from harness.operations.observations import HEALTH, samples
from harness.storage.packedlogs import FLAGS, MIB, noise, stored_bytes
from harness.storage.packfiles import await_cleaning
from harness.workers.deadletters import Taker
from harness.workers.groupcalls import Group, invalid, refused
from harness.workers.queuecalls import Queue, job

check = checks.Checks()
RULES = "p, nobody, named, produce"
YEAR = "365d"


def headers_of(record):
    return {header.name.removeprefix("distlog-"): header.value.decode() for header in record.headers}


def lacks(call, feature):
    found = expect(call, Code.FAILED_PRECONDITION, "IS_A_QUEUE")
    true(found.message.endswith(f"has no {feature}"), found.message)


@check
def a_workers_response_over_http_has_each_field_of_the_proto(cluster):
    """The server writes that JSON by hand, so a new field fails here until `QueueWork` has it."""
    def missing(message, found, renamed):
        return {renamed.get(field.name, field.json_name) for field in message.DESCRIPTOR.fields} - set(found)
    queue = Queue(cluster, "fields")
    queue.add(job())
    taken = queue.post("queues/fields/work", {"worker": "w", "wait": 20}).json()
    extended = queue.post("queues/fields/work", {"worker": "w", "receipt": taken["receipt"], "extend": True}).json()
    equal(missing(pb.WorkQueueResponse, extended, {"jobs": "records"}), set())
    equal(missing(pb.Job, taken["records"][0], {"record": "value"}), set())


@check
def the_leader_checks_each_job_and_sets_its_time(cluster):
    queue, before = Queue(cluster, "checked", max_jobs=3), time.time_ns()
    client = queue.client
    client.create("beside")
    bad = pb.ProduceRequest(log="checked", records=[job(), job(delay="soon")])
    invalid(lambda: client.log.Produce(bad), "records[1].headers")
    invalid(lambda: client.produce_all(request("beside", b"x"), bad), "distlog-delay must be")
    queue.post("records/checked", {"value": "v", "headers": {"distlog-id": ""}}, status=400, producer_id="p", producer_epoch="0",
               producer_seq="0")
    stamp = {"producer_id": rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest()).producer_id}
    old = pb.Record(value=b"old", timestamp_unix_nano=1)
    queue.add(old, old, **stamp)
    expect(lambda: queue.add(old, old), Code.RESOURCE_EXHAUSTED, "QUEUE_FULL", {"log": "checked", "limit": 3})
    client.produce_all(request("beside", b"x"), pb.ProduceRequest(log="checked", records=[old]))
    true(queue.add(old, old, **stamp).duplicate, "a repeat is acknowledged although the queue is full")
    equal(queue.post("records/checked", {"value": "v"}, status=429).reason(), "QUEUE_FULL")
    equal([record.timestamp_unix_nano > before - 10**11 for record in queue.stored()], [True] * 3, "the times are the cluster's")
    equal(client.read("beside"), [b"x"])
    queue.handle(1)
    equal(queue.add(old).offset, 3)


@check
def a_request_can_insist_on_a_queue(cluster):
    queue = Queue(cluster, "named")
    client = queue.client
    equal(Client(queue.node, "nobody").produce("named@queue", b"a").offset, 0)
    equal([answer.offset for answer in client.log.ProduceStream(iter([request("named@queue", b"b")] * 2), timeout=HANG)], [1, 2])
    client.create("plain")
    for log in "plain", "default":
        expect(lambda log=log: client.produce(f"{log}@queue", b"x"), Code.FAILED_PRECONDITION, "NOT_A_QUEUE", {"log": log})
    refused(lambda: client.produce_all(request("named", b"x"), request("plain@queue", b"x")),
            "NOT_A_QUEUE", Code.FAILED_PRECONDITION)
    refused(lambda: client.produce("missing@queue", b"x"), "LOG_NOT_FOUND", Code.NOT_FOUND)
    refused(lambda: Client(queue.node, "nobody").produce("plain@queue", b"x"), "ACL_DENIED", Code.PERMISSION_DENIED)
    producer = {"producer_id": "p", "producer_epoch": "0", "producer_seq": "0"}
    for more in {}, producer:
        equal(queue.post("records/plain", {"value": "v", "id": "a"}, status=409, **more).reason(), "NOT_A_QUEUE")
        equal(queue.post("records/missing", {"value": "v", "delay": 1}, status=404, **more).reason(), "LOG_NOT_FOUND")
    for wrong in {"delay": -1}, {"delay": "10"}, {"at": -5}, {"id": ""}, {"delay": 1, "at": "2030-01-31T12:00:00Z"}:
        true(b"line 2" in queue.post("records/named", {"value": "v"}, {"value": "v", **wrong}, status=400).body, wrong)
    queue.post("records/named", {"value": "v", "id": 17, "delay": 600.0001}, {"value": "v", "delay": "10m", "id": None},
               {"value": "v", "at": "2130-01-31T12:00:00Z"}, **producer)
    equal([headers_of(record) for record in queue.stored()[3:]],
          [{"id": "17", "delay": "600001ms"}, {"delay": "600000ms"}, {"at": "2130-01-31T12:00:00.000000000Z"}])
    equal(client.read("plain"), [])
    true("missing" not in client.names()[0], "no log was created")


@check
def a_queue_refuses_the_features_that_it_lacks(cluster):
    queue = Queue(cluster, "bare")
    client = queue.client
    queue.add(job())
    for feature, config in [
            ("retention", {"retention_ms": 1}), ("retention", {"retention_bytes": MIB}), ("retention", {"retention_records": 1}),
            ("compaction", {"compact": pb.TOGGLE_ON}), ("partitions", {"partitions": 2}), ("expiry", {"expire_idle_ms": 60_000}),
            ("stored Kafka batches", {"keep_batches": pb.TOGGLE_ON})]:
        lacks(lambda config=config: client.update("bare", **config), feature)
    lacks(lambda: client.truncate("bare", 1), "truncation")
    lacks(lambda: client.logs.DescribeLog(pb.DescribeLogRequest(name="bare", preview_before_offset=1)), "truncation")
    lacks(lambda: client.cursors.CommitCursor(pb.CommitCursorRequest(log="bare", name="c", next_offset=1)), "cursors")
    lacks(lambda: client.read("bare", start=pb.START_CURSOR, cursor="c"), "cursors")
    lacks(lambda: client.log.GetLatest(pb.GetLatestRequest(log="bare", key=b"k")), "look-ups by key")
    lacks(lambda: Group(client).join("bare"), "groups")
    lacks(lambda: Group(client).join("bare", "default"), "groups")
    with cluster.raw() as kafka:
        equal(error(kafka.commit("k", "bare", 1)), "POLICY_VIOLATION")
    info = client.update("bare", labels={"team": "a"})
    equal((info.is_queue, info.config.retention_ms, info.end_offset), (True, -1, 1))


@check
def no_prefix_matches_a_queue_and_nothing_shows_its_notes(cluster):
    queue = Queue(cluster, "p-queue")
    client = queue.client
    client.create("p-log")
    queue.add(job(b"handled", id="a"), job(b"waits", delay=YEAR))
    queue.handle(1)
    client.produce("p-log", b"record")
    equal(client.in_order("p-*")[0], [("p-log", 0, b"record")])
    equal(client.in_order("p-*", "p-queue")[0], [("p-queue", 1, b"waits"), ("p-log", 0, b"record")])
    group = Group(client, "prefix").join("p-*", slots=1)
    equal([batch.log for batch in group.read().batches], ["p-log"])
    equal(group.show().lag, 1)
    equal(client.names(prefix="p-")[0], ["p-log", "p-queue"])
    equal([key for key in samples(queue.node) if "#" in str(key)], [])
    for protocol in "classic", "consumer":
        with kafkaclients.member(cluster, "^p-.*", protocol, group_protocol=protocol) as consumer:
            kafkaclients.take(consumer, 1)
            equal([partition.topic for partition in consumer.assignment()], ["p-log"], protocol)
    client.delete("p-queue")
    equal([answer.gap for answer in client.in_order("p-*")[1] if answer.gap], [])
    equal(Queue(cluster, "p-queue").add(job(id="a")).offset, 0)


@check
def every_port_reads_the_unfinished_jobs_to_the_end(cluster):
    queue = Queue(cluster, "read")
    queue.add(job(b"a"), job(b"waits", delay=YEAR), job(b"b"))
    queue.add(job(b"c"))
    equal(queue.handle(3), [b"a", b"b", b"c"])
    for left in [1], []:
        equal([record.offset for record in queue.stored()], left)
        answer = web.ask(queue.node.http_port, "GET", "/v1/stream/read?view=ndjson", tls=queue.tls())
        equal([json.loads(line)["offset"] for line in answer.body.splitlines()], left)
        equal(answer.headers["stream-up-to-date"], "true")
        with cluster.raw() as kafka:
            equal([offset for offset, key in read(kafka, "read") if key is None], left)
        for offset in left:
            queue.stub.CancelJob(pb.JobRequest(queue="read", offset=offset), timeout=HANG)


@check
def a_stock_kafka_client_adds_jobs(cluster):
    queue = Queue(cluster, "kafka", max_jobs=3)
    producer = confluent.Producer(cluster.librdkafka(transactional_id="t", compression_type="gzip"))
    producer.init_transactions(HANG)
    for value, end in (b"aborted", producer.abort_transaction), (b"committed" * 100, producer.commit_transaction):
        producer.begin_transaction()
        producer.produce("kafka", value)
        equal(producer.flush(HANG), 0)
        equal(queue.work(), [], "the jobs of an open transaction")
        end(HANG)
    equal(queue.handle(1), [b"committed" * 100])
    kafkaclients.write(cluster, "kafka", [{"value": b"late", "timestamp": 1, "headers": {"distlog-delay": "300ms"}}])
    (late,) = queue.take()
    true(0 <= time.time_ns() - late.timestamp_unix_nano - 3 * 10**8 < 10**11, "the delay counts from the write")


@check
def kafka_clients_wait_for_space_in_a_full_queue(cluster):
    queue = Queue(cluster, "crowded", max_jobs=1)
    queue.client.create("roomy")
    queue.add(job(b"first"))
    with cluster.raw() as raw:
        equal(error(raw.produce("crowded", batch(b"v"))), "KAFKA_STORAGE_ERROR")
        equal(error(raw.produce("crowded", batch(b"v", b"w"))), "MESSAGE_SIZE_TOO_LARGE", "a batch that can never fit")
    producer = kafka_python.KafkaProducer(**cluster.python())
    with unittest.TestCase().assertLogs("kafka.producer.sender") as logged:
        waiting = producer.send("crowded", b"second")
        within(HANG, lambda: waiting.is_done or any("limit of 1 unfinished" in line for line in logged.output), "a refusal")
        equal(producer.send("roomy", b"v").get(HANG).offset, 0)
        equal(queue.handle(2), [b"first", b"second"])
    equal(waiting.get(HANG).offset, 1)
    producer.close()

    # Several batches are under way when the first is refused.
    producer = confluent.Producer(cluster.librdkafka(enable_idempotence=True, batch_num_messages=1, retry_backoff_max_ms=100))
    values, outcomes = [b"%d" % number for number in range(6)], []
    for value in values:
        producer.produce("crowded", value, on_delivery=lambda failure, sent: outcomes.append(failure or sent.offset()))
    equal((queue.handle(6), producer.flush(HANG), outcomes), (values, 0, list(range(2, 8))))


@check
def a_kafka_client_learns_which_jobs_of_a_batch_are_invalid(cluster):
    queue = Queue(cluster, "mixed")
    delays = [None, b"soon", b"1s", b"36526d"]
    headers = [[("distlog-delay", delay)] if delay else [] for delay in delays]
    with cluster.raw() as raw:
        def named(*records):
            answer = raw.produce("mixed", batch(*(Record(b"v" * 100, headers=each) for each in records), codec="gzip"))
            equal((error(answer), "distlog-delay must be" in answer.error_message), ("INVALID_RECORD", True))
            return [each.batch_index for each in answer.record_errors]
        equal((named(*headers[:3]), named(*headers)), ([1], [1, 3]))
        equal((named(*[headers[1]] * 100), named(*[headers[1]] * 101)), (list(range(100)), []))

    producer = kafka_python.KafkaProducer(**cluster.python(linger_ms=60_000))
    futures = [producer.send("mixed", b"v", headers=each) for each in headers]
    producer.flush(HANG)
    equal([type(future.exception).__name__ for future in futures], ["KafkaError", "InvalidRecordError"] * 2)
    true("up to 30 years" in str(futures[3].exception), futures[3].exception)
    producer.close()

    # If a response names only one record, librdkafka gives all of them its code.
    producer = confluent.Producer(cluster.librdkafka(enable_idempotence=True, batch_num_messages=4, linger_ms=200_000))
    codes = []
    for records in headers, [[]] * 4:
        for each in records:
            producer.produce("mixed", b"v", headers=each, on_delivery=lambda failure, _: codes.append(failure and failure.name()))
        within(HANG, lambda: producer.poll(0.1) is not None and len(producer) == 0, "the batch has its answer")
    equal(codes, ["_INVALID_DIFFERENT_RECORD", "INVALID_RECORD"] * 2 + [None] * 4)
    equal(len(queue.stored()), 4)


@check
def http_takes_the_times_of_the_flags_and_refuses_likely_mistakes(cluster):
    queue = Queue(cluster, "times")
    for member, value, header in [
            ("delay", "10 minutes", "600000ms"), ("delay", "10958d", "946771200000ms"),
            ("at", "2130-01-31 13:00+0100", "2130-01-31T12:00:00.000000000Z"),
            ("at", 4102444800, "2100-01-01T00:00:00.000000000Z")]:
        queue.post("records/times", {"value": "v"}, {"value": "v", member: value})
        equal(headers_of(queue.stored()[-1]), {member: header})
    for member, value, cause in [("delay", "10", "the unit is missing"), ("delay", 1800000000, "more than 30 years"),
                                 ("delay", True, "must be a duration"), ("at", "2130-01-31T12:00:00", "zone is missing"),
                                 ("at", 600, "a time before 2001")]:
        answer = queue.post("records/times", {"value": "v"}, {"value": "v", member: value}, status=400)
        true(cause.encode() in answer.body, answer.body)
    for mistake, cause in (job(delay="1800000000s"), "up to 30 years"), (job(at="1970-01-01T00:00:01.8Z"), "from 1971"):
        invalid(lambda mistake=mistake: queue.client.log.Produce(pb.ProduceRequest(log="times", records=[mistake])), cause)
    equal(len(queue.stored()), 8)


@check
def a_group_loses_no_record_to_a_queue_that_refuses_it(cluster):
    queue = Queue(cluster, "next", max_jobs=1)
    client = queue.client
    client.create("source")
    client.log.Produce(pb.ProduceRequest(log="source", records=[job(b"0"), job(b"1"), job(b"2"), job(b"3", delay="soon")]))
    group = Taker(client, "feeds").join("source", slots=1, dead_letter_log="next")
    invalid(lambda: group.move(1, pb.ProduceRequest(log="next", records=[job(at="noon")])), "distlog-at")
    refused(lambda: group.move(1, request("source@queue", b"x")), "NOT_A_QUEUE", Code.FAILED_PRECONDITION)
    group.move(1, request("next", b"a"), request("next@queue", b"b"))
    full = expect(lambda: group.move(2, request("next", b"c")), Code.RESOURCE_EXHAUSTED, "RATE_LIMITED")
    true('the queue "next"' in full.message, full.message)
    equal(group.reject(0, 1).slots[0].position, 1, "the position while the letter does not fit")
    equal(queue.handle(2), [b"a", b"b"])
    for position, after in (1, 2), (2, 3), (3, 3):
        group.call("UpdateGroup", resume=True)
        group.beat()
        equal(group.reject(0, position).slots[0].position, after, "the position")
        equal(queue.handle(after - position), [b"%d" % position][:after - position])


@check
def the_python_library_waits_for_a_full_queue_and_gives_up_a_bad_job(cluster):
    def handle(work):
        work.produce("tight", distlog.Record(work.value, headers=[("distlog-delay", work.value)]))
    queue = Queue(cluster, "tight", max_jobs=1)
    queue.add(job(b"first"))
    queue.client.produce("delays", b"1ms", b"soon", b"2ms")
    with pythonlibrary.client(cluster) as library, concurrent.futures.ThreadPoolExecutor() as pool:
        member = library.group("python", "delays", slots=1, max_attempts=1, dead_letter_log="given-up", stop="end")
        running = pool.submit(member.run, handle)
        try:
            within(HANG, lambda: "given-up" in queue.client.names()[0], "the member has joined")
            equal(queue.handle(3), [b"first", b"1ms", b"2ms"])
            running.result(HANG)
        finally:
            member.stop()
    equal(queue.client.read("given-up"), [b"soon"])


@check
def an_http_worker_adds_jobs_as_outputs(cluster):
    queue = Queue(cluster, "outputs")
    for log in "input", "copies":
        queue.client.create(log)
    queue.client.produce("input", b"0", b"1")
    Group(queue.client, "http").call("CreateGroup", config={"logs": ["input"], "slots": 1})
    first = queue.post("groups/http/work", {"worker": "w"}).json()
    good, bad = first["records"]
    outputs = [{"log": "outputs", "value": "v", "id": "a", "delay": 60}, {"log": "outputs", "value": "v", "id": "b"},
               {**good, "log": "outputs"}, {**good, "log": "copies"}]
    results = [{"id": good["id"], "outputs": outputs},
               {"id": bad["id"], "outputs": [{"log": "outputs", "value": "v", "headers": {"distlog-delay": "soon"}}]}]
    last = {"worker": "w", "receipt": first["receipt"], "results": results, "leave": True}
    second = queue.post("groups/http/work", last).json()
    equal([(one["id"], "distlog-delay" in one["reason"]) for one in second["notAccepted"]], [(bad["id"], True)])
    equal([headers_of(record) for record in queue.stored()], [{"id": "a", "delay": "60000ms"}, {"id": "b"}, {}])
    equal([headers_of(record) for record in kafkaclients.stored(queue.node, "copies")], [{}])


@check
def an_old_job_outlasts_retention_and_keeps_no_other_on_disk(cluster):
    queue = Queue(cluster, "pinned", id_window_ms=1)
    queue.add(job(b"old", delay=YEAR))
    for turn in range(24):
        queue.add(*(job(noise(10_000, 50 * turn + number), id=f"{turn}-{number}") for number in range(50)))
        queue.handle(50)
    within(90, lambda: all(stored_bytes(node) < 4 * MIB for node in cluster.nodes), "the space of the finished jobs is free")
    await_cleaning(cluster.nodes)
    queue.node.terminate()
    queue.node.start()
    cluster.await_followers()
    equal([record.value for record in queue.stored()], [b"old"])
    equal(Client(queue.node).offsets("pinned"), (0, 1201))


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        flags = *FLAGS, *HEALTH, "--logs-auto-create", "on", "--logs-retention-bytes", "2MiB"
        return check.run(kafkas.cluster(workspace, *flags, rules=RULES), only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
