"""An OpenTelemetry collector: OTLP over gRPC, with the stock generated code of opentelemetry-proto."""

import concurrent.futures
import pathlib
import threading

import grpc
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2, trace_service_pb2_grpc

from harness import checks


def attributes(pairs):
    return {pair.key: getattr(pair.value, pair.value.WhichOneof("value")) for pair in pairs}


class Span:
    def __init__(self, message, resource):
        self.message, self.name, self.attributes = message, message.name, attributes(message.attributes)
        self.resource, self.server = resource, resource.get("service.instance.id")
        self.trace, self.id, self.parent = message.trace_id.hex(), message.span_id.hex(), message.parent_span_id.hex()
        self.start, self.end = message.start_time_unix_nano / 1e9, message.end_time_unix_nano / 1e9
        self.seconds = (message.end_time_unix_nano - message.start_time_unix_nano) / 1e9


class Collector(trace_service_pb2_grpc.TraceServiceServicer):
    """Use it with `with`. With `credentials` (a `servers.Credentials`) it requires mutual TLS."""

    def __init__(self, port=0, credentials=None, keeps=True):
        self.spans, self.count, self.keeps = [], 0, keeps
        self.requests = 0    # that have arrived
        self.refusal = None  # a status code for all requests
        self.rejects = 0     # spans of each request that are reported as rejected
        self.open = threading.Event()  # while clear, requests hang
        self.open.set()
        self._server = grpc.server(concurrent.futures.ThreadPoolExecutor(8))
        trace_service_pb2_grpc.add_TraceServiceServicer_to_server(self, self._server)
        if credentials:
            key, certificate, ca = (
                pathlib.Path(path).read_bytes() for path in (credentials.key, credentials.certificate, credentials.ca))
            self.port = self._server.add_secure_port(
                f"127.0.0.1:{port}", grpc.ssl_server_credentials([(key, certificate)], ca, require_client_auth=True))
        else:
            self.port = self._server.add_insecure_port(f"127.0.0.1:{port}")
        self.url = f"{'https' if credentials else 'http'}://127.0.0.1:{self.port}"

    def __enter__(self):
        self._server.start()
        return self

    def __exit__(self, *_):
        self.open.set()
        self._server.stop(0).wait(checks.HANG)

    def Export(self, request, context):
        self.requests += 1
        self.open.wait(120)
        if self.refusal:
            context.abort(self.refusal, "refused by the test")
        for resource in request.resource_spans:
            for scope in resource.scope_spans:
                self.count += len(scope.spans)
                if self.keeps:
                    self.spans += [Span(span, attributes(resource.resource.attributes)) for span in scope.spans]
        response = trace_service_pb2.ExportTraceServiceResponse()
        if self.rejects:
            response.partial_success.rejected_spans = self.rejects
        return response

    def trace(self, trace_id, count):
        """Waits for `count` spans of a trace. Returns all its spans in the order of their start."""
        def found():
            return sorted((span for span in self.spans if span.trace == trace_id), key=lambda span: (span.start, -span.end))
        try:
            checks.within(10, lambda: len(found()) >= count, f"{count} spans")
        except AssertionError as error:
            raise AssertionError(f"{error}; there are {[span.name for span in found()]}") from None
        return found()


def tree(spans, parent=None, depth=0):
    """The spans of a trace as lines, each indented under its parent."""
    ids = {span.id for span in spans}
    lines = []
    for span in spans:
        if span.parent == parent or parent is None and span.parent not in ids:
            name = " ".join(filter(None, ["  " * depth + span.name, span.attributes.get("distlog.peer")]))
            where = span.server if span.resource["service.name"] == "distlog" else span.resource["service.name"]
            lines.append(f"{name:<34}{where:<8}{(span.start - spans[0].start) * 1e3:8.1f} ms{span.seconds * 1e3:8.1f} ms")
            lines += tree(spans, span.id, depth + 1)
    return lines
