"""Pauses the retention, compaction, packing and eviction of servers, and waits until they are idle. The other side is
MaintenanceControl.swift."""

import collections
import contextlib
import mmap
import os
import struct

from harness.checks import HANG, within

Words = collections.namedtuple("Words", "pauses request answered commit is_running_job idle_index")
LAYOUT = struct.Struct("6Q")


class Control:
    """The memory that a test shares with one server. A pause outlasts a restart."""

    def __init__(self):
        self._file = os.fdopen(os.memfd_create("maintenance"), "r+b")
        self._file.truncate(LAYOUT.size)
        self._memory = mmap.mmap(self._file.fileno(), LAYOUT.size)

    def environment(self):
        return {**os.environ, "TEST_MAINTENANCE": f"/proc/{os.getpid()}/fd/{self._file.fileno()}"}

    def read(self):
        return Words(*LAYOUT.unpack(self._memory[:]))

    def ask(self, pauses):
        self._memory[0] = pauses
        self._memory[8:16] = struct.pack("Q", self.read().request + 1)


def _await_all(servers, holds, what):
    def attempt():
        found = [server.maintenance.read() for server in servers]
        return all(words.answered == words.request and holds(words) for words in found) and found
    return within(HANG, attempt, what)


def _ask(servers, pauses):
    for server in servers:
        server.maintenance.ask(pauses)


def await_idle(servers):
    """Returns when runs that begin after the call have nothing left to do for the entries that are committed now. Include the
    leader, which moves the starts of logs."""
    _ask(servers, pauses=False)
    commit = max(words.commit for words in _await_all(servers, lambda _: True, "the servers answer"))
    found = _await_all(servers, lambda words: words.idle_index >= max(1, commit), "maintenance is idle")
    last = max(words.idle_index for words in found)
    _await_all(servers, lambda words: words.idle_index >= last, "maintenance has followed the leader's")


@contextlib.contextmanager
def paused(servers):
    """No job runs in the block. So no server measures its disk or fetches packs, and truncating the default log waits."""
    _ask(servers, pauses=True)
    try:
        _await_all(servers, lambda words: not words.is_running_job, "maintenance pauses")
        yield
    finally:
        _ask(servers, pauses=False)
