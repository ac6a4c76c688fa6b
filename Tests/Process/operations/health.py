"""What health checks say of a server in each of its states, over gRPC, HTTP, and from `distlogd healthcheck`.

    health.py [name of a check...]
"""

import shutil
import socket
import subprocess
import sys

import grpc

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients import rawgrpc, stubs, web
from harness.clients.stubs import health_pb2, health_pb2_grpc, log_pb2, log_pb2_grpc
from harness.operations.healthports import cluster, page, why
from harness.storage import datafolder, faults

check = checks.Checks()
SERVING, NOT_SERVING = health_pb2.HealthCheckResponse.SERVING, health_pb2.HealthCheckResponse.NOT_SERVING


def state(node):
    """Status of /livez and /readyz, exit code of `distlogd healthcheck`."""
    told = subprocess.run([servers.program("distlogd"), "healthcheck", f"127.0.0.1:{node.health}"], capture_output=True, timeout=30)
    return page(node, "/livez")[0], page(node, "/readyz")[0], told.returncode


def over_grpc(node, *names):
    return [node.call(lambda channel: health_pb2_grpc.HealthStub(channel).Check(
        health_pb2.HealthCheckRequest(service=name), timeout=checks.HANG)).status for name in names]


@check
def a_server_is_ready_once_it_has_joined_and_while_there_is_a_leader(workspace):
    made = cluster(workspace)
    first, *others = made.nodes
    equal(state(first), (None, None, 69), "before the start")
    first.begin()
    within(20, lambda: page(first, "/livez")[0] == 200, "the process answers")
    equal(state(first), (200, 503, 10), "while it waits for the others")
    true("[-]log: not open yet" in why(first), why(first))
    for node in others:
        node.begin()
    for node in made.nodes:
        node.await_ready()
    leader = made.leader()
    for node in made.nodes:
        within(10, lambda: state(node) == (200, 200, 0), "all are ready")
        within(5, lambda: over_grpc(node, "", "log.v1.Log", "distlog.quorum", "distlog.leader")
               == [SERVING, SERVING, SERVING, SERVING if node is leader else NOT_SERVING], "gRPC says the same")
    first.kill()
    others[0].kill()
    last = others[1]
    within(20, lambda: state(last) == (200, 503, 10), "without a quorum it is alive and not ready")
    true("[-]leader: " in why(last), why(last))
    within(5, lambda: over_grpc(last, "", "log.v1.Log", "distlog.quorum", "distlog.leader")
           == [SERVING, NOT_SERVING, NOT_SERVING, NOT_SERVING], "gRPC says the same")
    first.begin()
    first.await_ready()
    within(20, lambda: state(last) == (200, 200, 0), "it is ready again")
    made.discard()


@check
def a_restarted_server_is_not_ready_before_it_has_caught_up(workspace):
    made = cluster(workspace, "--storage-segment-bytes", "1MiB").start()
    leader = made.leader()
    late = next(node for node in made.nodes if node is not leader)
    late.terminate()
    made.client("produce", text=(b"x" * 100_000 + b"\n") * 50)
    faults.Faults(workspace, late)["delay"] = 50_000_000  # nanoseconds for each sync
    late.start()
    within(20, lambda: page(late, "/readyz")[0] == 200, "it is ready")
    true('distlog_log_end_offset{log="default"} 50\n' in page(late, "/metrics")[1], "it is ready without all records")
    made.discard()


@check
def a_server_that_stops_is_no_longer_ready(workspace):
    made = cluster(workspace, "--shutdown-drain", "1h").start()
    node = made.leader()
    with rawgrpc.Connection(node.address, made.root, timeout=30) as connection:
        # A call whose request has not arrived keeps the server from ending at once.
        held = connection.open("/log.v1.Logs/ListLogs")
        connection.settle()
        node.signal()
        within(10, lambda: "[-]draining: this server is stopping\n" in page(node, "/readyz")[1], "it says why it is not ready")
        equal(page(node, "/readyz")[0], 503, "status")
        connection.data(held, rawgrpc.message(b""), end=True)
    equal(node.wait(30), 0, "exit code")
    made.discard()


@check
def a_full_disk_leaves_a_server_ready_as_reads_work(workspace):
    made = cluster(workspace).start()
    for node in made.nodes:
        node.kill()
        node.flags += ["--storage-full", "100TiB"]
    for node in made.nodes:
        node.begin()
    for node in made.nodes:
        node.await_ready()
    for node in made.nodes:
        within(20, lambda: "DISK_FULL" in page(node, "/metrics")[1], "the alarm is raised")
        within(20, lambda: state(node) == (200, 200, 0), "it is ready")
        true("distlog_storage_writes_blocked 1" in page(node, "/metrics")[1], "writes are blocked")
    made.discard()


@check
def a_server_with_a_damaged_log_is_alive_and_not_ready_until_it_is_repaired(workspace):
    made = cluster(workspace, "--storage-segment-bytes", "1MiB").start()
    text = b"".join(b"%0200d\n" % number for number in range(20_000))
    made.client("produce", text=text)
    damaged = made.nodes[0]
    for node in made.nodes:
        equal(node.terminate(), 0, "exit code")
    # A start reads the newest segment, and finds damage there. Its first entries were acknowledged, so they cannot be cut.
    segment = [found for found in datafolder.segments(damaged.data) if len(found.frames()) > 2][-1]
    octets = bytearray(segment.store.read_bytes())
    octets[segment.frames()[0][0] + datafolder.FRAME_HEADER + 5] ^= 1
    segment.store.write_bytes(octets)
    damaged.begin()
    within(20, lambda: "is damaged" in damaged.log(), "the damage is found")
    equal(state(damaged), (200, 503, 10), "while no other server can repair it")
    for node in made.nodes[1:]:
        node.begin()
    for node in made.nodes:
        node.await_ready()
    within(20, lambda: state(damaged) == (200, 200, 0), "it is ready")
    true("distlog_log_crc_errors_total 1\n" in page(damaged, "/metrics")[1], "the damage is counted")
    made.discard()


@check
def a_wrong_address_is_told_from_a_server_that_is_not_ready(workspace):
    server = workspace.server("--listen-http", "127.0.0.1:0", data="addresses").start()

    def refused(code, says, *words):
        told = subprocess.run([servers.program("distlogd"), "healthcheck", *words], capture_output=True, text=True, timeout=30)
        equal((told.returncode, told.stdout), (code, ""), f"result of {words}")
        true(says in told.stderr, f"it does not say '{says}': {told.stderr}")

    refused(69, "is not a health port", server.address)
    refused(69, "is not a health port", f"127.0.0.1:{web.port(server)}")
    refused(69, "is not a health port", server.address, "--live")
    refused(69, "connection refused: is the server running", f"localhost:{clusters.free_ports(1)[0]}")
    refused(64, "is not a duration", server.address, "--timeout", "3")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        refused(69, "no response in time", f"127.0.0.1:{silent.getsockname()[1]}", "--timeout", "200ms")
    server.kill()


def cleared(workspace):
    """The workspace without the servers of a failed check, and without their files."""
    for server in workspace.servers:
        server.kill()
    for path in workspace.path.glob("node*"):
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    return (workspace,)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace, only=sys.argv[1:], renew=cleared))
