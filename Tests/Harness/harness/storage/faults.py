"""Disk faults for a real server. Builds the library in Tests/Support/Faults, and loads it into the server (LD_PRELOAD)."""

import errno
import mmap
import os
import pathlib
import struct
import subprocess

from harness.servers import REPOSITORY

SOURCES = REPOSITORY / "Tests" / "Support" / "Faults"
WRITE, SYNC, OPEN, MAP, RESERVE, TRUNCATE, RENAME, UNLINK = (1 << bit for bit in range(8))
SHORT_WRITE = 4096  # used as an errno: the call succeeds, but writes only a part
_NUMBERS = ["kinds", "first", "lasting", "error", "torn", "delay", "forget_syncs", "count", "faults", "fault_time"]


def build(folder):
    """Compiles the library into `folder`. Returns its path."""
    return compile_library(folder, SOURCES / "shim.c", SOURCES / "journal.c")


def compile_library(folder, *sources):
    """Compiles C files for LD_PRELOAD, once for each `folder`. Returns the library's path."""
    library = pathlib.Path(folder) / f"{sources[0].stem}.so"
    if not library.exists():
        compiler = os.environ.get("CC", "cc")
        subprocess.run(
            [compiler, "-Wall", "-Wextra", "-Werror", "-O1", "-shared", "-fPIC", "-o", str(library), *sources],
            check=True, timeout=60)
    return library


class Faults:
    """The library in one server. Its settings can be changed while the server runs. The library writes the counters."""

    def __init__(self, workspace, server, journal=False):
        self.library = build(workspace.path)
        self.server = server
        name = server.data.name
        self.journal = workspace.path / f"{name}.journal" if journal else None
        self._path = workspace.path / f"{name}.control"
        self._path.write_bytes(bytes(4096))
        with open(self._path, "r+b") as file:
            self._memory = mmap.mmap(file.fileno(), 4096)
        # Keeps libraries that are already preloaded for a sanitizer.
        libraries = ":".join(filter(None, [str(self.library), os.environ.get("LD_PRELOAD")]))
        server.wrapper = [*server.wrapper, "env", f"LD_PRELOAD={libraries}", *self._environment()]

    def _environment(self):
        found = [f"DISTLOG_FAULTS_FOLDER={self.server.data}", f"DISTLOG_FAULTS_CONTROL={self._path}"]
        return found + ([f"DISTLOG_FAULTS_JOURNAL={self.journal}"] if self.journal else [])

    def __getitem__(self, name):
        return struct.unpack_from("<Q", self._memory, 8 * _NUMBERS.index(name))[0]

    def __setitem__(self, name, value):
        struct.pack_into("<Q", self._memory, 8 * _NUMBERS.index(name), value)

    def _text(self, start, end):
        return self._memory[start:end].split(b"\0")[0].decode()

    @property
    def call(self):
        """The name of the first call that failed."""
        return self._text(80, 112)

    @property
    def path(self):
        """The file of the first call that failed."""
        return self._text(112, 624)

    def arm(self, kinds, first, error=errno.EIO, lasting=False, torn=False, only=""):
        """Makes call number `first` of these kinds fail, counted from now, on paths that contain `only`, in which `$`
        stands for the end. If `lasting` is True, all later calls fail, too; if it is a number n, every n-th later call."""
        self["kinds"] = 0
        self._memory[624:688] = only.encode().ljust(64, b"\0")
        for name, value in (("first", first), ("lasting", lasting), ("error", error), ("torn", torn), ("count", 0),
                            ("faults", 0), ("fault_time", 0)):
            self[name] = int(value)
        self["kinds"] = kinds

    def disarm(self):
        self["kinds"] = 0
