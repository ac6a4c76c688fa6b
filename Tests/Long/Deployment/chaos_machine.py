"""A server of chaos.py, with a disk and a clock of its own."""

import os
import struct
import subprocess

from harness import SUPPORT
from harness.storage import ext4, faults, powercut
from harness.storage.loopguard import LoopGuard

MIB = 1 << 20
DISK = 1024 * MIB


def library(workspace, name):
    return faults.compile_library(workspace.path, SUPPORT / f"Probes/{name}.c")


class Machine:
    """A server with its disk and its clock."""

    def __init__(self, node, restarts):
        self.node, workspace = node, node.workspace
        self.mount = ext4.Tmpfs(workspace.path / f"disk{node.number}", DISK // MIB)
        self.mount.mount()
        node.data = self.mount.folder / node.id
        self.size = DISK
        self.must_run, self.flags = True, node.flags
        self.clock = workspace.path / f"{node.id}.clock"
        self.clock.write_bytes(bytes(8))
        libraries = [library(workspace, "clock")]
        if restarts:
            self.faults = faults.Faults(workspace, node, journal=True)
            self.faults["delay"] = 1_000_000  # a cut must hit writes that are not synced yet
            self.disk = powercut.Disk(node.data, self.faults.journal)
            libraries.append(self.faults.library)
        else:
            node.wrapper = [*node.wrapper, "env", f"DISTLOG_HEAP_FILE={workspace.path / 'heap'}"]
            libraries.append(library(workspace, "heap"))
        node.wrapper += [f"DISTLOG_CLOCK_FILE={self.clock}", "LD_PRELOAD=" + ":".join(map(str, libraries))]
        self._plain = node.wrapper
        self.guard = LoopGuard(node)
        self._guarded = node.wrapper

    def guard_loops(self, misses_every):
        """From the next start on. None is for a version whose event loops may wait for the disk."""
        self.node.wrapper = self._plain if misses_every is None else self._guarded
        self.guard["misses_every"] = misses_every or 0

    def set_clock_error(self, seconds):
        with open(self.clock, "r+b") as file:
            file.write(struct.pack("q", seconds))

    def leave_free(self, free):
        """Shrinks the file system to what is in use and `free` bytes; None gives it its full size again."""
        for _ in range(100):  # fails if the server has written more meanwhile
            self.size = DISK if free is None else self.size - ext4.free_bytes(self.mount.folder) + free
            remount = ["mount", "-o", f"remount,size={self.size}", self.mount.folder]
            if subprocess.run(remount, capture_output=True, timeout=30).returncode == 0:
                return
            found = os.statvfs(self.mount.folder)
            self.size = found.f_blocks * found.f_frsize
        raise AssertionError(f"the disk of {self.node.id} cannot be resized")

    def lose_power(self, variant, chance):
        """Changes the files of the ended server to what its disk may have. A full disk stays full."""
        free = None if self.size == DISK else ext4.free_bytes(self.mount.folder)
        self.leave_free(None)
        self.disk.cut(variant, chance)
        self.leave_free(free)
