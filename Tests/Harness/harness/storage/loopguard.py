"""Finds event loops that wait for a disk. Loads Tests/Support/Faults/loops.c into a real server."""

import mmap
import os
import re
import struct
import subprocess

from harness import servers
from harness.checks import HANG, true
from harness.storage import faults

_NUMBERS = ["misses_every", "cold_bytes", "holds_reads", "lacks_nowait", "looks", "misses", "held", "loops"]


class LoopGuard:
    """The library in one server. Its numbers are those of `struct control`. Add it after any other wrapper."""

    def __init__(self, server: servers.Server, misses_every: int = 0) -> None:
        folder, self.server = server.workspace.path, server
        self._report, control = folder / f"{server.data.name}.waits", folder / f"{server.data.name}.loops"
        self._report.write_text("")
        control.write_bytes(bytes(8 * len(_NUMBERS)))
        with open(control, "r+b") as file:
            self._memory = mmap.mmap(file.fileno(), 0)
        self["misses_every"] = misses_every
        preloads = [word.removeprefix("LD_PRELOAD=") for word in server.wrapper if word.startswith("LD_PRELOAD=")]
        others = preloads[-1] if preloads else os.environ.get("LD_PRELOAD", "")
        library = faults.compile_library(folder, faults.SOURCES / "loops.c")
        server.wrapper = [*server.wrapper, "env", f"LD_PRELOAD={library}:{others}", f"DISTLOG_LOOPS_CONTROL={control}",
                          f"DISTLOG_LOOPS_FOLDER={server.data.resolve()}", f"DISTLOG_LOOPS_REPORT={self._report}"]

    def __getitem__(self, name: str) -> int:
        return struct.unpack_from("<Q", self._memory, 8 * _NUMBERS.index(name))[0]

    def __setitem__(self, name: str, value: int) -> None:
        struct.pack_into("<Q", self._memory, 8 * _NUMBERS.index(name), value)

    def check(self) -> None:
        """Fails if an event loop has made a call that may wait, and prints the stack of each kind."""
        true(self["loops"], "the library has found no event loop")
        stacks = {}
        for call, _, stack in (text.strip().partition("\n") for text in self._report.read_text().split("\n\n") if text.strip()):
            stacks.setdefault(tuple(re.findall(r"^(\S*distlogd)\(\+(0x[0-9a-f]+)\)", stack, re.MULTILINE)), call)
        for stack, call in stacks.items():
            print(call, *_functions(stack), sep="\n    ", flush=True)
        calls = sorted(set(stacks.values()))
        true(not calls, f"an event loop of {self.server.data.name} may have waited for the disk: {calls[:5]}")


def _functions(stack: tuple[tuple[str, str], ...]) -> list[str]:
    if not stack:
        return []
    programs, places = zip(*stack, strict=True)
    lines = subprocess.check_output(["addr2line", "-f", "-e", programs[0], *places], text=True, timeout=HANG)
    names = "\n".join(lines.splitlines()[::2])
    return subprocess.check_output(["swift", "demangle", "--simplified"], input=names, text=True, timeout=HANG).splitlines()
