"""The Python client's connections: idle ones, restarts, large responses, and other implementations of HTTP/2 in between.

    python_connections.py [CHECK ...]
"""

import concurrent.futures
import contextlib
import pathlib
import sys

import grpc

import distlog
from harness import checks, clusters, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients import bothclients, pythonprograms, stubs
from harness.clients.bothclients import KINDS, refusal
from harness.clients.pythonlibrary import patient
from harness.clients.stubs import log_pb2 as pb
from harness.links import nginx
from harness.links.proxies import Proxies
from harness.operations import sites

check = checks.Checks()
PING = 60  # seconds of silence after which a server pings
EACH_KIND = {"Produce", "ProduceStream", "ConsumeStream"}


def connect(server, kind=distlog.Client, address=None, **options):
    return bothclients.client(server.workspace, address or server.address, kind, **options)


def unread_bytes(server):
    """For each open connection to the server, by its client's address."""
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return {local: int(queues.partition(":")[2], 16) for _, local, remote, state, queues, *_ in rows
            if remote.endswith(f":{server.port:04X}") and state == "01"}


def hurry_until(holds, what):
    with testclock.hurried(64):
        within(2 * PING, holds, what)


def check_no_doubt(client):
    """A first attempt on a dead connection would leave doubt about this refusal."""
    error = refusal(lambda: client.produce("refused", expected_offset=1 << 40))
    equal((error.reason, error.is_outcome_unknown), ("OFFSET_MISMATCH", False), "the refusal")


@contextlib.contextmanager
def patient_clients(server, log):
    """One of each kind, which has written a record. A slow attempt is not given up, so it leaves no doubt either."""
    pythonprograms.create_log(server, log)
    with contextlib.ExitStack() as ends:
        ends.enter_context(patient())
        clients = [ends.enter_context(connect(server, kind, log=log)) for kind in KINDS]
        for client in clients:
            client.produce("first")
        yield clients


@check
def a_restart_between_two_calls_leaves_no_doubt(server):
    with patient_clients(server, "restarts") as clients:
        for end in server.terminate, server.kill:
            end()
            server.start()
            for client in clients:
                check_no_doubt(client)
                client.produce("later")
    equal(pythonprograms.values(server, "restarts"), ["first"] * 2 + ["later"] * 4, "the log")


@check
def a_ping_that_waits_for_its_answer_leaves_no_doubt(server):
    with patient_clients(server, "pinged") as clients:
        hurry_until(lambda: any(unread_bytes(server).values()), "the server pings the blocking client")
        for client in clients:
            check_no_doubt(client)


@check
def a_loop_body_may_outlast_the_servers_ping(server):
    """The server closes the connections of an idle client and a plain consumer. The others have a thread or loop that answers."""
    with patient_clients(server, "slow") as clients, connect(server, log="slow") as other, other.producer() as producer:
        producer.send("produced").result()
        other.create_queue("slow-jobs")
        other.produce("job", log="slow-jobs")
        readers = [client.consume(cursor=f"slow-{number}", stop=5) for number, client in enumerate(clients)]
        with other.queue("slow-jobs", lease=3000) as worker, connect(server, log="slow") as idle, connect(server) as plain:
            jobs = iter(worker)
            job = next(jobs)
            answering = set(unread_bytes(server))
            idle.produce("idle")
            readers.append(plain.consume(log="slow", stop=5))
            equal([next(reader).offset for reader in readers], [0, 0, 0], "the first offsets")
            hurry_until(lambda: unread_bytes(server).keys() <= answering, "the server closes the connections that do not answer")
            check_no_doubt(idle)
            equal(producer.send("later").result(), 4, "the offset of the producer's next record")
            job.done()
            equal([[record.offset for record in reader] for reader in readers], [[1, 2, 3, 4]] * 3, "the other offsets")
        equal([other.cursor(f"slow-{number}").next_offset for number in range(2)], [5, 5], "the committed positions")
        queue = other.describe_queue("slow-jobs")
        equal((queue.handled, queue.failures), (1, 0), "the queue's handled and failed jobs")


@check
def an_old_connection_is_replaced_because_its_end_may_have_been_lost(server):
    """A firewall that has forgotten a connection drops all its packets. The program's clock skips the time until the ping."""
    firewall = Proxies([(server.host, server.port)])
    pythonprograms.create_log(server, "forgotten")
    with pythonprograms.started(server, "forgotten", f"""
        async def main():
            distlog.resolver.cluster._FIRST_ATTEMPT = 3600  # a call on the old connection hangs
            blocking, asynchronous, now = distlog.Client(), distlog.aio.Client(), time.monotonic
            print(blocking.produce("first"), await asynchronous.produce("first")), input()
            time.monotonic = lambda: now() + {PING}
            print(blocking.produce("second"), await asynchronous.produce("second"))
        asyncio.run(main())
        """, DISTLOG_SERVERS=firewall.addresses[0]) as process:
        equal(checks.next_line(process.stdout, "the first calls end"), "0 1\n", "the first offsets")
        equal(firewall.silence(), 2, "the number of connections")
        print(file=process.stdin, flush=True)
        equal(pythonprograms.finish(process), ["2 3"], "the next offsets")


@check
def a_busy_connection_that_a_balancer_forgets_is_replaced_within_the_timeout(server):
    balancer = Proxies([(server.host, server.port)])
    with connect(server, address=balancer.addresses[0], log="balanced", timeout=10) as client:
        client.create_log("balanced")
        client.produce("first")
        equal(balancer.silence(), 1, "the number of connections")
        equal(client.produce("second"), 1, "the next offset")


def use_each_kind_of_call(server, address, name):
    """Unary calls, errors with details, and streams in one and in both directions; with messages above any initial window."""
    large = [bytes([number]) * 300_000 for number in range(4)]
    small = [b"%d" % number for number in range(300)]
    with connect(server, address=address, log=name) as client:
        client.create_log(name)
        client.produce(*large)
        with client.producer(max_records=10) as producer:
            futures = [producer.send(value) for value in small]
        equal([future.result() for future in futures], list(range(4, 304)), "the offsets")
    for kind in KINDS:
        with connect(server, kind, address, log=name) as client:
            true([record.value for record in client.consume(stop="end")] == large + small, "the records are as written")
            error = refusal(lambda client=client: client.produce(large[0], expected_offset=0))
            equal((error.code, error.reason), (grpc.StatusCode.FAILED_PRECONDITION, "OFFSET_MISMATCH"), "the error")
            with contextlib.closing(client.consume()) as abandoned:
                next(abandoned)
            equal({client.describe_log(name).offsets.stop for _ in range(20)}, {304}, "the log's end")


class Relay(grpc.GenericRpcHandler):
    """Passes each call on to a server. It answers CheckAccess itself, with as many bytes as the request's object says."""

    def __init__(self, channel):
        self.channel, self.methods = channel, set()

    def service(self, call):
        self.methods.add(call.method.rpartition("/")[2])
        if call.method.endswith("/CheckAccess"):
            return grpc.unary_unary_rpc_method_handler(self._sized)

        def relay(requests, context):
            responses = self.channel.stream_stream(call.method)(requests)
            context.add_callback(responses.cancel)
            try:
                yield from responses
            except grpc.RpcError as error:
                context.set_trailing_metadata(error.trailing_metadata() or ())
                context.abort(error.code(), error.details())
        return grpc.stream_stream_rpc_method_handler(relay)

    @staticmethod
    def _sized(request, _):
        # The field's tag and length take five bytes.
        return pb.CheckAccessResponse(rule="x" * (int(pb.CheckAccessRequest.FromString(request).object) - 5)).SerializeToString()


@contextlib.contextmanager
def grpcio_server(server):
    """Yields its address, and the names of the methods that were called."""
    own = server.workspace.certificate("node1")
    key, certificate, ca = (pathlib.Path(path).read_bytes() for path in (own.key, own.certificate, own.ca))
    with stubs.channel(server.address, server.workspace.certificate("root")) as channel:
        relay = Relay(channel)
        front = grpc.server(concurrent.futures.ThreadPoolExecutor(16), [relay])
        port = front.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([(key, certificate)], ca, True))
        front.start()
        try:
            yield f"127.0.0.1:{port}", relay.methods
        finally:
            front.stop(None).wait(HANG)


@check
def the_client_works_with_a_grpcio_server(server):
    with grpcio_server(server) as (address, methods):
        use_each_kind_of_call(server, address, "grpcio")
    equal(EACH_KIND - methods, set(), "the methods that have not passed it")


@check
def a_response_may_have_16_mib(server):
    with grpcio_server(server) as (address, _), patient():
        for kind in KINDS:
            with connect(server, kind, address) as client:
                equal(len(client.check_access("produce", str(16 << 20)).rule), (16 << 20) - 5, "the length")
                error = refusal(lambda client=client: client.check_access("produce", str((16 << 20) + 1)))
                equal(error.code, grpc.StatusCode.RESOURCE_EXHAUSTED, "the code for one byte more")
                equal(client.who_am_i().subject, "root", "the next call's answer")


@check
def the_client_works_behind_nginx(server):
    """nginx sends GOAWAY after each seven calls."""
    own, root = server.workspace.certificate("node1"), server.workspace.certificate("root")
    folder, address = server.workspace.path / "nginx", f"127.0.0.1:{clusters.free_ports(1)[0]}"
    with nginx.serving(folder, f"""server {{
            listen {address} ssl http2; ssl_certificate {own.certificate}; ssl_certificate_key {own.key};
            keepalive_requests 7; client_max_body_size 0; access_log {folder / "calls"};
            location / {{
                grpc_pass grpcs://{server.address}; grpc_ssl_protocols TLSv1.3;
                grpc_ssl_certificate {root.certificate}; grpc_ssl_certificate_key {root.key};
            }}
        }}"""):
        use_each_kind_of_call(server, address, "nginx")
    calls = (folder / "calls").read_text()
    equal({method for method in EACH_KIND if f"/{method} " not in calls}, set(), "the methods that have not passed it")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(sites.Site(workspace).start(), only=sys.argv[1:]))
