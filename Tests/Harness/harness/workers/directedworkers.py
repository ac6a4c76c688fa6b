"""Each kind of a queue's worker as a real process, whose handlers take their orders from a test (directedhandlers.py)."""

import compileall
import contextlib
import json
import os
import pathlib
import select
import shlex
import shutil
import signal
import socket
import subprocess
import sys

from harness import clusters, servers
from harness.checks import equal, next_line, true, within
from harness.clients import pythonprograms
from harness.workers import directedhandlers, queueworkers

HANDLERS = pathlib.Path(directedhandlers.__file__)
LONGEST_LEASE = 3000


def install(workspace):
    """Call it before the first cell. Compiling the library would take a third of each Python worker's time."""
    shutil.copytree(pythonprograms.LIBRARY / "distlog", workspace.path / "python/distlog")
    shutil.copy(HANDLERS, workspace.path / "python")
    compileall.compile_dir(workspace.path / "python", quiet=1)


class Call:
    """A handler that has begun."""

    def __init__(self, line):
        self.line = line
        self.job, attempt = next_line(line, "the handler names its job").split()
        self.attempt = int(attempt)

    def order(self, word, answer=None):
        self.line.sendall(f"{word}\n".encode())
        if answer:
            equal(next_line(self.line, f"the handler says {answer}"), f"{answer}\n")

    def await_end(self):
        equal(next_line(self.line, f"the handler of {self.job} ends"), "", "what the handler has said")


class Cell(contextlib.ExitStack):
    """A queue with one worker of a kind: swift, threads, asyncio, command (`python -m distlog work`), processes, exec or post."""

    def __init__(self, cluster, kind):
        super().__init__()
        self.kind, self.node = kind, cluster.nodes[0]
        self.queue = queueworkers.Queue(cluster, max_attempts=3, retry_delay_ms=3_600_000)
        self._log = cluster.workspace.path / f"{self.queue.name}.log"
        self._listener = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self._route_port = clusters.free_ports(1)[0] if kind == "post" else None
        self._settings = self.process = self.application = None

    def start(self, concurrency=1, lease=LONGEST_LEASE, stop_timeout=3600):
        self._settings = concurrency, lease, stop_timeout
        if self.kind == "post":
            self._start_application()
        self.process = self._spawn(self._command(*self._settings))

    def _command(self, concurrency, lease, stop_timeout):
        name, root = self.queue.name, self.node.cluster.root
        times = ["--lease", f"{lease}s", "--stop-timeout", f"{round(1000 * stop_timeout)}ms"]
        shell = [servers.program("distlog-client"), "queue", "work", name, "--concurrency", concurrency, *times]
        work = [sys.executable, "-m", "distlog", "work", *times]
        library = [sys.executable, HANDLERS, self.kind, name, concurrency, lease, stop_timeout]
        setup = {"server": self.node.address, "ca": root.ca, "cert": root.certificate, "key": root.key, "group": name,
                 "directed": {"port": self._port, "concurrency": concurrency, "lease": lease, "stopTimeout": stop_timeout}}
        return {"swift": [servers.program("scripted-worker"), json.dumps(setup)], "threads": library, "asyncio": library,
                "command": [*work, f"{name}=directedhandlers:handle", "--concurrency", concurrency],
                "processes": [*work, f"{name}=directedhandlers:handle_blindly", "--processes", concurrency],
                "exec": [*shell, "--exec", f"exec bash -c {shlex.quote(directedhandlers.COMMAND)}"],
                "post": [*shell, "--post", f"http://127.0.0.1:{self._route_port}/jobs"]}[self.kind]

    @property
    def _port(self):
        return self._listener.getsockname()[1]

    def _start_application(self):
        def listens():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self._route_port)) == 0
        self.application = self._spawn([sys.executable, HANDLERS, "route", self._route_port])
        within(10, listens, "the application listens")

    def _spawn(self, words):
        variables = pythonprograms.environment(self.node, "", TEST_PORT=str(self._port))
        variables["PYTHONPATH"] = str(self.node.workspace.path / "python")
        del variables["DISTLOG_LOG"]
        with self._log.open("ab") as log:
            process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *map(str, words)], env=variables,
                                       stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        self.callback(_kill, process)
        return process

    def crash(self):
        """Kills the process that runs the jobs. With --post, that is the application."""
        _kill(self.application or self.process)

    def restart(self):
        if self.application:
            self._start_application()
        else:
            self.start(*self._settings)

    def add(self, *names):
        """A job's name is its id and its value."""
        self.queue.add(*(queueworkers.record(name.encode(), id=name) for name in names))

    def call(self):
        def begins():
            true(self.process.poll() is None, f"the worker has ended with {self.process.returncode}")
            return select.select([self._listener], [], [], 0.5)[0]
        within(20, begins, "a handler begins")
        return Call(self.enter_context(self._listener.accept()[0]))

    def begin(self, name):
        self.add(name)
        call = self.call()
        equal(call.job, name, "the job that has begun")
        return call

    def run(self, name, order):
        """Returns the job as it is after its first attempt."""
        self.begin(name).order(order)
        within(20, lambda: self.state(name)[0] != "running", f"the result of {name} is stored")
        return self.queue.job(id=name)

    def state(self, name):
        """With the attempts that the job has used."""
        job = self.queue.job(id=name)
        return queueworkers.pb.JobState.Name(job.state).removeprefix("JOB_").lower(), job.attempts

    def await_state(self, name, state, attempts=0):
        within(20, lambda: self.state(name) == (state, attempts), f"{name} is {state} after {attempts} failures")

    def await_exit(self):
        within(20, lambda: self.process.poll() is not None, "the worker exits")
        return self.process.returncode

    def log(self):
        return self._log.read_text(errors="replace") if self._log.exists() else ""


def _kill(process):
    """Also its descendants in groups of their own, as the end of a container would."""
    if process.returncode is None:
        members = [process.pid]
        for pid in members:
            with contextlib.suppress(OSError):
                os.kill(pid, signal.SIGSTOP)
                members += [int(child) for path in pathlib.Path(f"/proc/{pid}/task").glob("*/children")
                            for child in path.read_text().split()]
        for pid in members:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        process.wait()
