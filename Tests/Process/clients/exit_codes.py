"""Exit codes of `distlog-client` that need an unusual server or a signal (12, 70, 75, 76, 130), and 130 of distlogd."""

import pathlib
import signal
import subprocess
import sys
import threading
from concurrent import futures

import grpc

from harness import checks, servers, testclock
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.storage import faults

Code = grpc.StatusCode
check = checks.Checks()


class Scripted(log_pb2_grpc.LogServicer):
    """A standard gRPC server that answers GetServers with `code`."""

    code = Code.OK

    def GetServers(self, request, context):
        context.abort(self.code, "as the script says")


def client(workspace, port, *arguments, timeout=60):
    root = workspace.certificate("root")
    return [servers.program("distlog-client"), "--servers", f"localhost:{port}", "--ca", root.ca, "--cert",
            root.certificate, "--key", root.key, "--timeout", f"{timeout}s", *arguments]


def preloading(workspace, name):
    """Compiles Tests/Support/Faults/`name`.c. Returns the start of a command line that loads it into a program."""
    library = faults.compile_library(workspace.path, faults.SOURCES / f"{name}.c")
    return ["env", f"LD_PRELOAD={library}"]


@check
@testclock.idle_time()
def each_grpc_status_has_its_exit_code(workspace):
    node = workspace.certificate("node1")
    pair = (pathlib.Path(node.key).read_bytes(), pathlib.Path(node.certificate).read_bytes())
    server = grpc.server(futures.ThreadPoolExecutor(2))
    script = Scripted()
    log_pb2_grpc.add_LogServicer_to_server(script, server)
    port = server.add_secure_port(
        "127.0.0.1:0", grpc.ssl_server_credentials([pair], pathlib.Path(node.ca).read_bytes(), True))
    server.start()
    for status, code in (
            (Code.FAILED_PRECONDITION, 12), (Code.INTERNAL, 70), (Code.UNAVAILABLE, 75), (Code.ABORTED, 75),
            (Code.DEADLINE_EXCEEDED, 75), (Code.UNAUTHENTICATED, 77), (Code.PERMISSION_DENIED, 77),
            (Code.UNIMPLEMENTED, 76), (Code.OUT_OF_RANGE, 11), (Code.DATA_LOSS, 1)):
        script.code = status
        done = subprocess.run(client(workspace, port, "servers", timeout=3), capture_output=True, text=True, timeout=checks.HANG)
        equal(done.returncode, code, f"exit code for {status.name} ({done.stderr})")
        true("as the script says" in done.stderr, done.stderr)
    server.stop(0)


@check
def a_server_without_descriptors_for_its_signals_exits_with_74(workspace):
    # A real limit this low is a race: Dispatch opens descriptors on other threads at the same time, and crashes if it gets none.
    done = subprocess.run(preloading(workspace, "no_pipes") + [servers.program("distlogd"), "serve"], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=60)
    equal((done.returncode, done.stderr), (74, "error: cannot create a pipe: Too many open files\n"))


@check
def a_consumer_exits_with_130_after_sigint_and_0_after_a_closed_pipe(workspace):
    server = workspace.server(data="interrupted").start()
    with stubs.channel(server.address, workspace.certificate("root")) as channel:
        log = log_pb2_grpc.LogStub(channel)
        for _ in range(50):
            log.Produce(log_pb2.ProduceRequest(record=log_pb2.Record(value=bytes(20_000))), timeout=20)
    running = subprocess.Popen(
        client(workspace, server.port, "consume", "--from", "earliest", "-f"), stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    running.stdout.read(10)
    threading.Thread(target=running.stdout.read, daemon=True).start()
    running.send_signal(signal.SIGINT)
    equal(running.wait(20), 130, "after SIGINT")
    true(b" records, " in running.stderr.read(), "a summary")
    running = subprocess.Popen(
        client(workspace, server.port, "consume", "--from", "earliest", "--to", "end"), stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL)
    running.stdout.read(10)
    running.stdout.close()
    equal(running.wait(20), 0, "after the pipe was closed")
    equal(server.terminate(), 0)


@check
def a_second_signal_ends_a_server_before_its_drain_timeout(workspace):
    server = workspace.server("--shutdown-drain", "1min", data="twice").start()
    with stubs.channel(server.address, workspace.certificate("root")) as channel:
        def requests():
            yield log_pb2.ProduceRequest(record=log_pb2.Record(value=b"x"))
            threading.Event().wait(20)

        answers = log_pb2_grpc.LogStub(channel).ProduceStream(requests())
        next(answers)
        server.signal()
        within(10, lambda: "draining" in server.log(), "it drains")
        server.signal()
        code = server.wait(checks.HANG)
        true(code in (0, 130), f"exit code {code}")


@check
def openssl_works_until_a_program_has_ended(workspace):
    """A client that ended during a handshake with another server used a freed lock, and crashed."""
    preloaded = preloading(workspace, "late_openssl")
    server = workspace.server(data="late")
    server.wrapper = preloaded
    server.start()
    last_lines = {
        command: subprocess.run(preloaded + client(workspace, server.port, command), stdin=subprocess.DEVNULL, capture_output=True,
                                text=True, timeout=60).stderr.splitlines()[-1:]
        for command in ("servers", "doctor")}
    server.terminate()
    last_lines["distlogd"] = [line for line in server.log().splitlines() if line.startswith("OpenSSL")]
    equal(last_lines, dict.fromkeys(last_lines, ["OpenSSL works"]))


if __name__ == "__main__":
    checks.give_up_after(90)
    with servers.Workspace() as shared:
        sys.exit(check.run(shared, only=sys.argv[1:]))
