"""Starts, monitors and ends real `distlogd` processes."""

import contextlib
import os
import pathlib
import re
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from harness import REPOSITORY, certpool, checks, maintenance, testclock

POLICY = REPOSITORY / "certs" / "policy.csv"
OLD_POLICY = REPOSITORY / "Tests" / "Fixtures" / "policy-1.0.csv"  # replaces POLICY where an earlier version runs
ON_TEST_CLOCK = REPOSITORY / "Tests" / "Process"
READY = re.compile(r"^ready .*\brpc=(\S+):(\d+)")
READY_WITHIN = checks.HANG  # seconds
IDLE_WAKEUPS = 200  # at most in a second; timers cause them, so a slow machine has no more
CLIENT_TIMEOUT = "50s"  # of a client that is to succeed; it reports its error before a test's wait counts as hanging


def program(name):
    """The path of a program in DISTLOG_BIN_DIR, or else in the debug build."""
    folder = os.environ.get("DISTLOG_BIN_DIR") or REPOSITORY / ".build" / "debug"
    path = pathlib.Path(folder) / name
    if not path.exists():
        raise SystemExit(f"there is no {path}: build it, or set DISTLOG_BIN_DIR")
    return str(path)


def cpu_seconds(pid):
    """CPU time of all threads of a process, including those that have ended."""
    clock = (~pid << 3) | 2  # what clock_getcpuclockid(3) gives for a process
    return time.clock_gettime_ns(clock) / 1e9


def is_measuring():
    """Whether this script needs real time: a benchmark, or a trial of a deployment."""
    script = pathlib.Path(sys.argv[0]).resolve()
    return checks.STRICT or not script.is_relative_to(ON_TEST_CLOCK)


class Workspace:
    """A temporary folder with certificates that no other open workspace has. Use it with `with`."""

    def __init__(self, inside=None):
        self.path = pathlib.Path(tempfile.mkdtemp(prefix="distlog-", dir=inside))
        self.certificates = self.path / "certs"
        self.servers = []

    def __enter__(self):
        if not is_measuring():
            testclock.start()
        self._lease = certpool.copy_to(self.certificates)
        return self

    def __exit__(self, *_):
        self._lease.close()
        for server in self.servers:
            server.kill()
        if os.environ.get("DISTLOG_TEST_KEEP"):
            print(f"kept {self.path}")
        else:
            shutil.rmtree(self.path, ignore_errors=True)

    def certificate(self, name):
        return Credentials(self.certificates, name)

    def server(self, *flags, data="data"):
        server = Server(self, self.path / data, flags)
        self.servers.append(server)
        return server


class Credentials:
    """The PEM files of one identity and of the CA."""

    def __init__(self, folder, name):
        self.ca = str(folder / "ca.pem")
        self.certificate = str(folder / f"{name}.pem")
        self.key = str(folder / f"{name}-key.pem")


class Server:
    """A distlogd process. Its standard error is written to a file. It gets a free port at each start."""

    def __init__(self, workspace, data, flags):
        self.workspace = workspace
        self.data = data
        self.flags = list(flags)
        self.wrapper = []  # a command that runs the server's command
        self.log_path = workspace.path / f"{data.name}.log"
        self.process = None
        self.maintenance = maintenance.Control()
        self.host = "127.0.0.1"
        self.port = None
        self.ready_line = ""  # the line `ready`, which names all addresses

    @property
    def address(self):
        return f"{self.host}:{self.port}"

    @property
    def pid(self):
        return self.process.pid

    def command(self):
        node = self.workspace.certificate("node1")
        command = [
            program("distlogd"), "serve", "--id", "node1", "--data", str(self.data),
            "--listen", f"{self.host}:0", "--expect", "1", "--tls-cert", node.certificate,
            "--tls-key", node.key, "--tls-ca", node.ca, "--acl-policy", str(POLICY)]
        # A stop that waits for this timeout hangs.
        command += ["--shutdown-drain", "1h"]
        # If a script is killed, its servers end, too.
        guard = shutil.which("setpriv")
        return ([guard, "--pdeathsig", "KILL"] if guard else []) + self.wrapper + command + self.flags

    def begin(self):
        """Starts the server without waiting until it is ready."""
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log,
                                            env=self.maintenance.environment())

    def start(self, within=READY_WITHIN):
        """Starts the server, and waits until it is ready."""
        self.begin()
        line = self._line(time.monotonic() + within)
        found = READY.match(line)
        if not found:
            self.kill()
            raise AssertionError(f"distlogd printed {line!r} instead of `ready`; its log:\n{self.log()}")
        self.port, self.ready_line = int(found[2]), line
        return self

    def _line(self, end):
        text = b""
        stream = self.process.stdout
        while not text.endswith(b"\n"):
            left = end - time.monotonic()
            if left <= 0 or not select.select([stream], [], [], left)[0]:
                break
            read = os.read(stream.fileno(), 4096)
            if not read:
                break
            text += read
        return text.decode(errors="replace")

    def kill(self):
        """Ends the process with SIGKILL, and waits until it is gone."""
        if self.process is None:
            return
        if self.process.poll() is None:
            self.process.kill()
        self._gone(checks.HANG)

    def freeze(self):
        """Sends SIGSTOP, and waits until all threads are stopped or blocked in a system call."""
        self.signal(signal.SIGSTOP)
        end = time.monotonic() + checks.HANG
        while time.monotonic() < end:
            states = [self._state(task) for task in pathlib.Path(f"/proc/{self.pid}/task").iterdir()]
            if all(state in "TD" for state in states) and "T" in states:
                return
        raise AssertionError("distlogd did not stop on SIGSTOP")

    def is_running(self):
        """Whether it is neither ended nor frozen."""
        with contextlib.suppress(OSError):
            return self.process is not None and self._state(pathlib.Path(f"/proc/{self.pid}")) not in "TZ"
        return False

    @staticmethod
    def _state(task):
        return (task / "stat").read_text().rpartition(")")[2].split()[0]

    def signal(self, number=signal.SIGTERM):
        os.kill(self.process.pid, number)

    def terminate(self, within=checks.HANG):
        """Sends SIGTERM. Returns the exit code."""
        self.signal()
        return self.wait(within)

    def wait(self, within=checks.HANG):
        try:
            return self._gone(within)
        except subprocess.TimeoutExpired:
            clues = []
            with contextlib.suppress(OSError):
                clues += self.log().splitlines()[-10:]
                for task in pathlib.Path(f"/proc/{self.pid}/task").iterdir():
                    clues.append(f"{(task / 'comm').read_text().strip()}: {self._state(task)} in {(task / 'wchan').read_text()}")
            self.kill()
            raise AssertionError("\n  ".join([f"distlogd did not end within {within} s", *clues])) from None

    def _gone(self, within):
        code = self.process.wait(timeout=within)
        if self.process.stdout:
            self.process.stdout.close()
        return code

    def stored_bytes(self):
        """The size of all stores. The server may remove some meanwhile."""
        total = 0
        for path in self.data.rglob("*.store"):
            with contextlib.suppress(FileNotFoundError):
                total += path.stat().st_size
        return total

    def log(self):
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    # Counters of the kernel

    def cpu_seconds(self):
        return cpu_seconds(self.pid)

    def await_sleep(self):
        """Waits until no thread has work."""
        def sleeps():
            with contextlib.suppress(OSError):
                return all(self._state(task) == "S" for task in pathlib.Path(f"/proc/{self.pid}/task").iterdir())
        checks.within(15, lambda: sleeps() and sleeps(), "all threads of an idle server sleep")

    def check_idle(self, seconds, most_cpu):
        """Fails if a thread spins, or if the threads wake more often than their timers explain. Returns the share of a core
        that they use in `seconds`, which a benchmark holds to `most_cpu`."""
        def threads(read):
            found = {}
            for task in pathlib.Path(f"/proc/{self.pid}/task").iterdir():
                with contextlib.suppress(OSError):
                    found[task] = read(task)
            return found

        def wakeups(task):
            return int(re.search(r"^voluntary_ctxt_switches:\s*(\d+)", (task / "status").read_text(), re.M)[1])

        def await_each_sleep():
            # On a busy machine, a thread that a timer wakes is seldom seen asleep.
            counts = threads(wakeups)
            for task, count in counts.items():
                checks.within(10, lambda: threads(self._state).get(task, "S") == "S" or threads(wakeups).get(task) != count,
                              "each thread of an idle server sleeps")
        await_each_sleep()
        begun, used, before = time.monotonic(), self.cpu_seconds(), threads(wakeups)
        time.sleep(seconds)  # the interval of the measurement
        await_each_sleep()
        count = sum(now - before.get(task, 0) for task, now in threads(wakeups).items())
        used, took = self.cpu_seconds() - used, time.monotonic() - begun
        checks.true(count <= IDLE_WAKEUPS * took, f"an idle server woke {count} times in {took:.1f} s")
        checks.in_time(used, most_cpu * took, "the work of an idle server")
        return used / took

    def resident_bytes(self):
        for line in pathlib.Path(f"/proc/{self.pid}/status").read_text().splitlines():
            if line.startswith("VmRSS:"):
                return int(line.split()[1]) * 1024
        raise AssertionError("no VmRSS")

    def io(self):
        """rchar: bytes of read calls; read_bytes: bytes fetched from the disk; and so on."""
        lines = pathlib.Path(f"/proc/{self.pid}/io").read_text().splitlines()
        return {name: int(value) for name, value in (line.split(": ") for line in lines)}

    def open_descriptors(self):
        return len(os.listdir(f"/proc/{self.pid}/fd"))
