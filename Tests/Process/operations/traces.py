"""Traces of real servers, at a collector. Clients use the stock OpenTelemetry SDK, or set the headers by hand.

    traces.py [name of a check...]
"""

# bench:

import collections
import contextlib
import secrets
import subprocess
import sys
import time

import grpc
from opentelemetry import propagate
from opentelemetry.exporter.otlp.proto.common.trace_encoder import encode_spans
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import SpanProcessor, TracerProvider
from opentelemetry.trace import SpanKind

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients import rawgrpc, stubs, web
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.kafka import kafkas, rawkafka
from harness.operations.collector import Collector, tree
from harness.operations.observations import HEALTH, lines, samples, value
from harness.storage import faults

check = checks.Checks()
PARENT = "b7ad6b7169203331"
STAGES = ["admit", "answer", "append default", "raft.propose", "storage.fsync"]  # of a single server
ERROR = 2


def new_trace(flags="01"):
    """Returns (trace id, traceparent)."""
    trace = secrets.token_hex(16)
    return trace, f"00-{trace}-{PARENT}-{flags}"


def record(traceparent=None, **fields):
    headers = [log_pb2.Header(name="traceparent", value=traceparent.encode())] if traceparent else []
    return log_pb2.Record(value=b"x", headers=headers, **fields)


def connect(workspace, server, name="root"):
    return log_pb2_grpc.LogStub(stubs.channel(server.address, workspace.certificate(name)))


def produce(log, traceparent=None, **fields):
    return log.Produce(
        log_pb2.ProduceRequest(record=record(), **fields), timeout=30, metadata=[("traceparent", traceparent)] if traceparent else [])


def names(spans):
    return sorted(span.name for span in spans)


def one(spans, name, server=None):
    found = [span for span in spans if span.name == name and server in (None, span.server)]
    equal(len(found), 1, f"number of spans {name} of {server}")
    return found[0]


def sdk_tracer(collector, service):
    # The SDK's exporter for gRPC cannot be imported beside our stubs, because both define google.rpc.Status.
    class Exporter(SpanProcessor):
        def on_end(self, span):
            collector.Export(encode_spans([span]), None)

    provider = TracerProvider(resource=Resource({"service.name": service}), shutdown_on_exit=False)
    provider.add_span_processor(Exporter())
    return provider.get_tracer("test")


def traced_write_and_read(workspace, collector, writes_at, reads_at):
    """Returns the trace id."""
    with sdk_tracer(collector, "shop").start_as_current_span("send default", kind=SpanKind.PRODUCER) as send:
        carrier = {}
        propagate.inject(carrier)
        offset = connect(workspace, writes_at).Produce(
            log_pb2.ProduceRequest(record=record(carrier["traceparent"])), metadata=list(carrier.items()), timeout=30).offset
    read = connect(workspace, reads_at).Consume(log_pb2.ConsumeRequest(offset=offset, wait_ms=20_000), timeout=30).record
    context = propagate.extract({header.name: header.value.decode() for header in read.headers})
    sdk_tracer(collector, "billing").start_span("process default", context, SpanKind.CONSUMER).end()
    return f"{send.get_span_context().trace_id:032x}"


@check
@testclock.with_date()
def one_trace_shows_the_slow_disk_of_a_produce_and_its_consumer(workspace):
    with Collector() as collector:
        cluster = clusters.Cluster(workspace, flags=["--trace-otlp", collector.url, *clusters.CALM])
        disks = {node.id: faults.Faults(workspace, node) for node in cluster.nodes}
        leader = cluster.start().leader()
        slow, slower = (node for node in cluster.nodes if node is not leader)
        produce(connect(workspace, leader))
        cluster.verify()
        disks[slow.id]["delay"], disks[slower.id]["delay"] = 300_000_000, 600_000_000
        spans = collector.trace(traced_write_and_read(workspace, collector, leader, slower), 13)
        print(*tree(spans), sep="\n")
        send, call, append = (one(spans, name) for name in ("send default", "log.v1.Log/Produce", "append default"))
        equal([span.parent for span in (call, one(spans, "deliver default", slower.id), one(spans, "process default"))], [send.id] * 3)
        equal(append.parent, call.id, "parent of append")
        stages = [one(spans, name, leader.id) for name in ("admit", "raft.propose", "storage.fsync", "answer")]
        equal({span.parent for span in stages}, {append.id}, "parents of the stages")
        true(all(first.end <= second.start + 0.002 for first, second in zip(stages, stages[1:])), "the stages follow each other")
        for node, seconds in ((slow, 0.3), (slower, 0.6)):
            sync = one(spans, "storage.fsync", node.id)
            replicate = next(span for span in spans if span.id == sync.parent)
            equal((replicate.name, replicate.parent, replicate.attributes["distlog.peer"]), ("raft.replicate", append.id, node.id))
            true(replicate.seconds >= sync.seconds >= seconds, f"{node.id}: {replicate.seconds} s, its disk {sync.seconds} s")
        true(call.seconds >= 0.3, f"the call took {call.seconds} s")
        start = call.start + time.time() - testclock.date()
        true(abs(start - send.start) < 30 and start > send.start - 0.002, "times are those of the wall clock")
        del call.attributes["network.peer.port"]
        equal(call.attributes, {
            "rpc.system.name": "grpc", "rpc.method": "log.v1.Log/Produce", "rpc.status_code": "OK", "server.address": "127.0.0.1",
            "server.port": leader.port, "network.peer.address": "127.0.0.1", "distlog.subject": "root"})
        equal((append.attributes["distlog.offset"], append.attributes["messaging.batch.message_count"]), (1, 1))

        # At a follower; the other one is down.
        disks[slow.id]["delay"] = 0
        slower.kill()
        trace = traced_write_and_read(workspace, collector, slow, slow)
        collector.trace(trace, 13)
        equal(leader.terminate(), 0, "exit code")
        spans = collector.trace(trace, 14)
        append = one(spans, "append default", slow.id)
        for name, node in (("raft.forward", slow), ("raft.propose", leader), ("storage.fsync", leader)):
            equal(one(spans, name, node.id).parent, append.id, f"parent of {name}")
        equal({span.attributes["distlog.peer"]: span.attributes.get("error.type") for span in spans if span.name == "raft.replicate"},
              {slow.id: None, slower.id: "NOT_ACKNOWLEDGED"})
        slow.kill()


@check
def streams_and_http_continue_the_traces_of_records_and_headers(workspace):
    with Collector() as collector:
        server = workspace.server("--trace-otlp", collector.url, "--listen-http", "127.0.0.1:0", data="doors").start()
        log, tls = connect(workspace, server), web.context(workspace.certificate("root"))
        (first, a), (second, b), (third, c) = new_trace(), new_trace(), new_trace()
        stated = record(b, key=b"k")
        stated.headers.add(name="tracestate", value=b"vendor=1")
        requests = [log_pb2.ProduceRequest(record=record()), log_pb2.ProduceRequest(records=[record(a), record(a), record(), stated])]
        list(log.ProduceStream(iter(requests), timeout=30))
        list(log.ConsumeStream(log_pb2.ConsumeRequest(stop=log_pb2.STOP_END, max_records=100), timeout=30))
        list(log.ConsumeStream(log_pb2.ConsumeRequest(stop=log_pb2.STOP_END, key_filter=b"k"), timeout=30))
        equal(web.ask(web.port(server), path="/?offset=4", tls=tls).status, 200)
        spans = collector.trace(first, 6)
        equal(names(spans), sorted(STAGES + ["deliver default"]))
        delivered = one(spans, "deliver default").attributes
        equal((delivered["distlog.offset"], delivered["messaging.batch.message_count"]), (1, 2))
        spans = collector.trace(second, 8)
        equal(names(spans), sorted(STAGES + ["deliver default"] * 3))
        equal({span.message.trace_state for span in spans}, {"vendor=1"}, "tracestate")

        equal(web.ask(web.port(server), "POST", body='{"record": {"value": "eA=="}}', headers={"traceparent": c}, tls=tls).status, 200)
        spans = collector.trace(third, 6)
        request = one(spans, "POST /")
        equal((request.parent, request.attributes["http.response.status_code"]), (PARENT, 200))
        equal(one(spans, "append default").parent, request.id, "parent of append")
        equal(len(collector.spans), 20, "number of all spans")
        server.kill()


@check
def only_what_is_sampled_and_allowed_is_traced(workspace):
    for ratio, least, most in (("0", 0, 0), ("0.5", 20, 80), ("1", 100, 100)):
        with Collector() as collector:
            server = workspace.server("--trace-otlp", collector.url, "--trace-ratio", ratio, data=f"ratio{ratio}").start()
            log = connect(workspace, server)
            (unsampled, off), (denied, on) = new_trace("00"), new_trace()
            produce(log, off)
            list(log.ProduceStream(iter([log_pb2.ProduceRequest(record=record())] * 30), metadata=[("traceparent", off)], timeout=30))
            stubs.expect(lambda: produce(connect(workspace, server, "nobody"), on), grpc.StatusCode.PERMISSION_DENIED)
            connect(workspace, server, "nobody").GetServers(log_pb2.GetServersRequest(), metadata=[("traceparent", on)], timeout=30)
            for invalid in [None, "nonsense", on.upper(), f"00-{'0' * 32}-{PARENT}-01"] * 25:
                produce(log, invalid)
            last, traceparent = new_trace()
            produce(log, traceparent)
            collector.trace(last, 6)  # spans are exported in order
            server.kill()
            traces = collections.Counter(span.trace for span in collector.spans if span.trace != last)
            true(least <= len(traces) <= most and set(traces.values()) <= {6}, f"ratio {ratio}: {traces}")
            equal(sum(not span.parent for span in collector.spans), len(traces), "number of root spans")
            equal({unsampled, denied} & set(traces), set(), "traces that were not asked for")


@check
def reading_old_records_leaves_the_traces_of_writes_alone(workspace):
    with Collector() as collector:
        server = workspace.server("--trace-otlp", collector.url, *HEALTH, data="replay").start()
        log = connect(workspace, server)
        log.Produce(log_pb2.ProduceRequest(records=[record(new_trace()[1]) for _ in range(1000)]), timeout=30)
        for trace, traceparent in [new_trace() for _ in range(3)]:
            list(log.ConsumeStream(log_pb2.ConsumeRequest(stop=log_pb2.STOP_END, max_records=1000), timeout=30))
            produce(log, traceparent)
            collector.trace(trace, 6)
        true(value(samples(server), "distlog_trace_rate_limited_total", work="delivery") > 0, "deliveries have met their limit")
        server.kill()


@check
def failures_stand_in_spans_and_slow_calls_name_their_trace(workspace):
    with Collector() as collector:
        server = workspace.server("--trace-otlp", collector.url, "--log-slow-request", "20ms", data="failures")
        disk = faults.Faults(workspace, server)
        log = connect(workspace, server.start())
        (refused, a), (slow, b) = new_trace(), new_trace()
        code = stubs.failure(lambda: produce(log, a, expected_offset=7)).code
        spans = collector.trace(refused, 5)
        append, call = one(spans, "append default"), one(spans, "log.v1.Log/Produce")
        equal((append.attributes["error.type"], append.message.status.code), ("OFFSET_MISMATCH", ERROR))
        equal((call.attributes["rpc.status_code"], call.message.status.code), (code.name, 0), "a client's mistake")
        disk["delay"] = 50_000_000
        produce(log, b)
        line = within(5, lambda: [line for line in lines(server) if line.get("trace_id") == slow], "the call is logged")[0]
        equal((line["msg"], line["span_id"]), ("a call was slow", one(collector.trace(slow, 6), "log.v1.Log/Produce").id))
        server.kill()


def counted(server, result):
    return value(samples(server), "distlog_trace_spans_total", result=result)


@check
def spans_wait_for_a_collector_that_is_down_and_drops_are_counted(workspace):
    port = clusters.free_ports(1)[0]
    server = workspace.server("--trace-otlp", f"https://localhost:{port}", *HEALTH, data="outage").start()
    log, (trace, traceparent) = connect(workspace, server), new_trace()
    produce(log, traceparent)
    within(5, lambda: "is the collector running?" in server.log(), "a warning")
    with Collector(port, workspace.certificate("node2")) as collector:
        collector.trace(trace, 6)
        within(5, lambda: "traces are exported again" in server.log(), "a notice")
        within(5, lambda: counted(server, "exported") == 6, "the collector has answered")
        collector.rejects = 2
        log.Consume(log_pb2.ConsumeRequest(), metadata=[("traceparent", traceparent)], timeout=30)
        within(5, lambda: counted(server, "rejected") == 1, "a partial success is counted")
        collector.refusal = grpc.StatusCode.INVALID_ARGUMENT
        produce(log, traceparent)
        within(10, lambda: counted(server, "rejected") == 7, "spans that the collector refuses are dropped")
        equal(counted(server, "exported"), 6, "exported spans")
    server.kill()


@check
def a_stop_does_not_repeat_an_export_that_is_on_its_way(workspace):
    with Collector() as collector:
        collector.open.clear()
        server = workspace.server("--trace-otlp", collector.url, data="stop").start()
        produce(connect(workspace, server), new_trace()[1])
        within(5, lambda: collector.requests, "an export")
        equal(server.terminate(), 0, "exit code")
        equal(collector.requests, 1, "number of exports")


@check
def a_flood_of_traces_and_a_collector_that_hangs_cost_only_spans(workspace):
    with Collector(keeps=False) as collector:
        collector.open.clear()
        server = workspace.server("--trace-otlp", collector.url, *HEALTH, data="flood").start()
        log, state = connect(workspace, server), log_pb2.Header(name="tracestate", value=b"a=" + b"b" * 510)

        def flood():
            records = [record(new_trace()[1]) for _ in range(100)]
            for each in records:
                each.headers.append(state)
            list(log.ProduceStream(iter([log_pb2.ProduceRequest(records=records)] * 30), timeout=30))
            return counted(server, "queue_full") > 0
        begun = time.monotonic()
        within(30, flood, "the queue is full")
        true(time.monotonic() - begun > 4, "a caller cannot fill the queue faster than its limit allows")
        true(value(samples(server), "distlog_trace_rate_limited_total", work="request") > 0, "traces above the limit are counted")
        begun = time.monotonic()
        equal(server.terminate(), 0, "exit code")
        checks.in_time(time.monotonic() - begun, 5, "stopping")


@check
def calls_that_are_begun_slowly_and_completed_at_once_are_limited_too(workspace):
    with Collector() as collector:
        # Each event loop has its own limit.
        server = workspace.server("--trace-otlp", collector.url, "--node-event-loops", "1", *HEALTH, data="held")
        disk = faults.Faults(workspace, server)

        def limited():
            return value(samples(server), "distlog_trace_rate_limited_total", work="request")
        with contextlib.ExitStack() as stack:
            server.start()
            streams = {}
            for _ in range(4):
                connection = stack.enter_context(rawgrpc.Connection(server.address, workspace.certificate("root"), timeout=60))
                streams[connection] = [connection.open("/log.v1.Log/Produce", ("traceparent", new_trace()[1])) for _ in range(100)]
                connection.settle()
                testclock.sleep(1)  # the limit of the rate counts each second apart
            disk["delay"] = 3600 * 10**9
            body = rawgrpc.message(log_pb2.ProduceRequest(record=record()).SerializeToString())
            for connection, own in streams.items():
                connection.write(b"".join(rawgrpc.frame(0, 1, stream, body) for stream in own))
            within(10, lambda: limited() >= 400 - 256, "the server has read all requests")
            disk["delay"] = 0
            equal({connection.reply(stream).status for connection, own in streams.items() for stream in own}, {0}, "statuses")
        equal(limited(), 400 - 256, "requests without their stages")
        trace, traceparent = new_trace()
        produce(connect(workspace, server), traceparent)
        collector.trace(trace, 6)
        server.kill()


@check
def kafka_requests_and_their_records_are_traced(_):
    with Collector() as collector, servers.Workspace() as folder:
        cluster = kafkas.cluster(folder, "--trace-otlp", collector.url, "--trace-ratio", "1", count=1)
        trace, traceparent = new_trace()
        with cluster.raw() as kafka:
            kafka.produce("default", rawkafka.batch(b"x", rawkafka.Record(b"x", headers=[("traceparent", traceparent.encode())])))
            kafka.fetch("default")
        spans = collector.trace(trace, len(STAGES) + 1)
        equal((names(spans), one(spans, "append default").parent), (sorted([*STAGES, "deliver default"]), PARENT))
        calls = within(15, lambda: [span for span in collector.spans if span.name == "kafka/Produce"], "the request has a span")
        equal((calls[0].attributes["distlog.subject"], calls[0].attributes["messaging.client.id"]), ("root", "tests"))
        equal(names(collector.trace(calls[0].trace, len(STAGES) + 1)), sorted([*STAGES, "kafka/Produce"]))
        trace, traceparent = new_trace()
        sent = rawkafka.batch(rawkafka.Record(b"x" * 9000, headers=[("traceparent", traceparent.encode())]), codec="zstd")
        with cluster.raw() as kafka:
            kafka.create("kept")
            kafka.produce("kept", sent)
            equal(len(kafka.fetch("kept").records), len(sent))
        true("deliver kept" in names(collector.trace(trace, len(STAGES) + 1)), "the delivery of a kept batch has a span")


@check
def wrong_settings_are_named(workspace):
    for flags, words in (
            (["--trace-otlp", "localhost:4317"], "http://host:port"), (["--trace-otlp", "http://a:4318/v1/traces"], "without a path"),
            (["--trace-ratio", "nan"], "from 0 to 1"), (["--trace-otlp", "https://a:1", "--trace-ca", "missing.pem"], "trace.ca: ")):
        result = subprocess.run(workspace.server(*flags, data="wrong").command(), capture_output=True, text=True, timeout=60)
        true(result.returncode == 78 and words in result.stderr, f"{flags}: {result.returncode}, {result.stderr}")


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        return check.run(workspace, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
