"""Long-lived `distlog-client` processes: producers that number their records, and consumers that verify what they read.

Each value is `<producer>:<sequence>:<time of writing>`. A script checks its clients with `failure()`, and replaces a
failed one by its `successor()`.
"""

import array
import collections
import ctypes
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import sys
import threading

from harness import servers, testclock

_libc = ctypes.CDLL(None, use_errno=True)
_PIDFD_GETFD = 438  # the same number on every architecture


class Surroundings:
    """What all clients of a run share: the cluster, the timeout, and the latest fault."""

    def __init__(self, cluster, addresses, timeout, seed, language="swift"):
        self.cluster, self.addresses, self.timeout, self.seed = cluster, addresses, timeout, seed
        self.language = language  # "python": programs that use the Python client instead of `distlog-client`
        self.fault = "none"
        self.quiet = threading.Event()  # while set, busy producers pause


class Client:
    """A client process. Its standard error is written to a file."""

    def __init__(self, around, name, words):
        self.around, self.name, self.words = around, name, words
        self.log_path = around.cluster.workspace.path / f"{name}.log"
        self.samples = []  # (time, resident bytes, descriptors)
        self.stalls = {}   # fault -> longest wait in seconds
        root = around.cluster.root
        guard = shutil.which("setpriv")
        command = ([guard, "--pdeathsig", "KILL"] if guard else []) + self._program()
        variables = dict(os.environ, DISTLOG_SERVERS=around.addresses, DISTLOG_CA=root.ca, DISTLOG_CERT=root.certificate,
                         DISTLOG_KEY=root.key, DISTLOG_TIMEOUT=f"{around.timeout}s")
        with open(self.log_path, "wb") as log:
            self.process = subprocess.Popen(
                command, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)

    def _program(self):
        if self.around.language == "swift":
            return [servers.program("distlog-client"), *self.words]
        return [sys.executable, "-m", self.python, *self.words]

    def _begin(self, read, *others):
        self.reader = threading.Thread(target=read, daemon=True)
        self.reader.start()
        for function in others:
            threading.Thread(target=function, daemon=True).start()

    def _waited(self, seconds):
        fault = self.around.fault
        self.stalls[fault] = max(seconds, self.stalls.get(fault, 0))

    def log(self):
        return self.log_path.read_text(errors="replace").strip()

    def failure(self, patience):
        """Why the client has failed: it has ended, or has made no progress for `patience` seconds. None if it works."""
        if self.process.poll() is not None:
            return f"{self.name} ended with {self.process.returncode}: {self.log()[-400:]}"
        waits = self.waiting()
        return f"{self.name} has waited for {waits:.0f} s: {self.log()[-400:]}" if waits > patience else None

    def sample(self):
        try:
            status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
            resident = next(int(line.split()[1]) * 1024 for line in status.splitlines() if line.startswith("VmRSS:"))
            self.samples.append((testclock.now(), resident, len(os.listdir(f"/proc/{self.process.pid}/fd"))))
        except (OSError, StopIteration):
            pass  # the process has just ended

    def cut(self, resets):
        """Ends the process's connections from outside, with a reset or an orderly shutdown. Returns their number."""
        try:
            names = os.listdir(f"/proc/{self.process.pid}/fd")
            process = os.pidfd_open(self.process.pid)
        except OSError:
            return 0  # the process has just ended
        copies = [_libc.syscall(_PIDFD_GETFD, process, int(name), 0) for name in names]
        cut = 0
        for copy in filter(lambda copy: copy >= 0, copies):
            if os.readlink(f"/proc/self/fd/{copy}").startswith("socket:"):
                cut += _end(copy, resets)
            os.close(copy)
        os.close(process)
        return cut

    def kill(self):
        """Ends the process. When this returns, all its output has been read."""
        self.process.kill()
        self.process.wait(60)
        self.reader.join(60)


def _end(descriptor, resets):
    """Returns 1 if the descriptor was a connection."""
    with socket.socket(fileno=os.dup(descriptor)) as connection:
        try:
            connection.getpeername()
            if connection.family not in (socket.AF_INET, socket.AF_INET6):
                return 0
            if resets:
                _libc.connect(descriptor, bytes(16), 16)  # AF_UNSPEC: the kernel resets the connection
            else:
                connection.shutdown(socket.SHUT_RDWR)
            return 1
        except OSError:
            return 0  # not connected


class Producer(Client):
    """An idempotent producer. `rhythm(random)` returns the pause before the next records, and their number."""

    python = "harness.programs.producer_program"

    def __init__(self, around, name, rhythm, key=None, rests=False):
        super().__init__(around, name, [] if around.language == "python" else [
            "produce", "--ack-output", "offsets", *(["--record-key", key] if key else [])])
        self.rhythm, self.key, self.rests = rhythm, key, rests
        self.random = random.Random(f"{around.seed} {name}")
        self.written = 0
        self.offsets = array.array("Q")  # of acknowledged records
        self.due = collections.deque()   # (number of records written so far, time)
        self.stop = threading.Event()
        self._begin(self._read, self._write)

    def successor(self, number):
        return Producer(self.around, f"{self.name.split('.')[0]}.{number}", self.rhythm, self.key, self.rests)

    def _write(self):
        while True:
            pause, count = self.rhythm(self.random)
            if self.stop.wait(pause):
                break
            if self.rests and self.around.quiet.is_set():
                continue
            now = testclock.now()
            lines = b"".join(b"%s:%d:%.3f\n" % (self.name.encode(), self.written + place, now) for place in range(count))
            self.due.append((self.written + count, now))
            self.written += count
            try:
                self.process.stdin.write(lines)
                self.process.stdin.flush()
            except OSError:
                return  # the process has ended, which `failure` reports
        try:
            self.process.stdin.close()
        except OSError:
            pass

    def _read(self):
        for line in self.process.stdout:
            self.offsets.append(int(line))
            while self.due and self.due[0][0] <= len(self.offsets):
                self._waited(testclock.now() - self.due.popleft()[1])

    def waiting(self):
        due = next(iter(self.due), None)
        return testclock.now() - due[1] if due else 0

    def finish(self, within):
        """Stops writing, and waits for the last acknowledgement. Returns the error, or None."""
        self.stop.set()
        try:
            code = self.process.wait(within)
        except subprocess.TimeoutExpired:
            self.kill()
            return f"{self.name} did not finish within {within} s: {self.log()[-400:]}"
        self.reader.join(60)
        if code != 0:
            return f"{self.name} finished with {code}: {self.log()[-400:]}"
        if len(self.offsets) != self.written:
            return f"{self.name}: {len(self.offsets)} of {self.written} records were acknowledged"
        return None


class Reading:
    """What a consumer has read, either all records or those with one key, and the faults in it."""

    def __init__(self, name, key=None):
        self.name, self.key = name, key
        self.next = 0     # the lowest possible offset of the next record
        self.seen = {}    # producer -> offsets of its records
        self.faults = []

    def take(self, offset, producer, sequence):
        """Checks one record. Offsets have no gaps, or grow if only one key is read. No record of a producer is missing or
        repeated."""
        if offset < self.next or not self.key and offset > self.next:
            self._wrong(f"offset {offset} came where {self.next} was due")
        self.next = offset + 1
        seen = self.seen.setdefault(producer, array.array("Q"))
        if sequence != len(seen):
            self._wrong(f"record {sequence} of {producer} came where {len(seen)} was due, at offset {offset}")
        seen.append(offset)

    def _wrong(self, what):
        if len(self.faults) < 20:
            self.faults.append(f"{self.name}: {what}")

    def of_its_key(self, producers):
        return [producer for producer in producers if self.key in (None, producer.key)]

    def judge(self, producers):
        """Returns all faults. Call this once the consumer has caught up. All acknowledged
        records must be at their offsets."""
        moved = [producer.name for producer in self.of_its_key(producers)
                 if self.seen.get(producer.name, array.array("Q"))[:len(producer.offsets)] != producer.offsets]
        return self.faults + [f"{self.name}: records of {name} are not where they were acknowledged" for name in moved]


class Follower(Client):
    """A consumer that reads the log from its start, either all records or those with one key."""

    python = "harness.programs.consumer_program"

    def __init__(self, around, name, producers, key=None, before=None):
        self.producers, self.reading = producers, before.reading if before else Reading(name, key)
        self._mark, self._marked = -1, testclock.now()
        start = str(self.reading.next) if self.reading.next else "earliest"
        super().__init__(around, name, ["--from", str(self.reading.next)] if around.language == "python" else [
            "consume", "--follow", "--from", start, "--format", "%o %v", *(["--key-filter", key] if key else [])])
        self._begin(self._read)

    def successor(self, number):
        return Follower(self.around, f"{self.name.split('.')[0]}.{number}", self.producers, self.reading.key, before=self)

    def _read(self):
        for line in self.process.stdout:
            offset, value = line.split(b" ", 1)
            producer, sequence, written = value.split(b":")
            self.reading.take(int(offset), producer.decode(), int(sequence))
            self._waited(testclock.now() - float(written))

    def has_caught_up(self):
        return self.reading.next > self._acknowledged()

    def _acknowledged(self):
        return max((each.offsets[-1] for each in self.reading.of_its_key(self.producers) if each.offsets), default=-1)

    def waiting(self):
        if self.reading.next > self._mark:
            self._mark, self._marked = self._acknowledged(), testclock.now()
        return testclock.now() - self._marked if self.reading.next <= self._mark else 0

    def interrupt(self):
        """Sends SIGINT, like Ctrl-C. Returns the error, or None."""
        self.process.send_signal(signal.SIGINT)
        try:
            code = self.process.wait(30)
        except subprocess.TimeoutExpired:
            self.kill()
            return f"{self.name} did not end when it was interrupted"
        return None if code == 130 else f"{self.name} ended with {code} when it was interrupted: {self.log()[-400:]}"
