"""Measures what a server can run out of: the stack of each thread, memory, threads and open files."""

import array
import contextlib
import dataclasses
import mmap
import os
import pathlib
import sys
from collections.abc import Callable, Iterator, Sequence

from harness import SUPPORT, servers, testclock
from harness.checks import true, within
from harness.storage import faults

STACK_BYTES = 256 << 10
# What a round may add; a leak adds more with each. Each worker thread of libdispatch slowly fills a cache of 64 KiB.
ALLOWED = {"bytes of stack": 8 << 10, "bytes of memory": 128 << 10, "threads": 2, "open files": 2}
ROUNDS = 5


@dataclasses.dataclass
class Usage:
    stack_depths: dict[str, int]  # by the name of the threads, because those of a pool come and go
    threads: int
    heap_bytes: int
    open_files: int

    def growth_since(self, earlier: "Usage") -> dict[str, int]:
        deeper = [depth - earlier.stack_depths.get(name, 0) for name, depth in self.stack_depths.items()]
        return {"bytes of stack": max(deeper), "bytes of memory": self.heap_bytes - earlier.heap_bytes,
                "threads": self.threads - earlier.threads, "open files": self.open_files - earlier.open_files}


def prepare(server: servers.Server) -> servers.Server:
    """From its next start on, the server has small stacks, and reports its allocated memory."""
    library = faults.compile_library(server.workspace.path, SUPPORT / "Probes/heap.c")
    libraries = ":".join(filter(None, [str(library), os.environ.get("LD_PRELOAD")]))
    server.wrapper = ["prlimit", f"--stack={STACK_BYTES}", "env", f"LD_PRELOAD={libraries}",
                      f"DISTLOG_HEAP_FILE={server.data}.heap", "DISTLOG_HEAP_MILLISECONDS=50",
                      "GLIBC_TUNABLES=glibc.malloc.tcache_count=0"]  # that cache would count as in use
    return server


def measure(server: servers.Server) -> Usage:
    """The least of some samples, because work that is under way has memory and files, too."""
    report, samples = pathlib.Path(f"{server.data}.heap"), []
    for _ in range(4):
        written = report.stat().st_mtime_ns
        within(5, lambda written=written: report.stat().st_mtime_ns != written or server.process.poll(), "a report of the heap")
        true(server.process.poll() is None, f"{server.data.name} has ended with {server.process.poll()}")
        samples.append((int.from_bytes(report.read_bytes(), sys.byteorder), server.open_descriptors()))
    stacks = sorted(touched_stacks(pathlib.Path(f"/proc/{server.pid}")))
    return Usage(dict(stacks), len(stacks), *map(min, zip(*samples, strict=True)))


def touched_stacks(process: pathlib.Path) -> Iterator[tuple[str, int]]:
    """The name of each thread, and how deep it has ever gone: to the lowest page of its stack that is in memory."""
    pointers = []
    for task in (process / "task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
            fields = within(5, lambda task=task: (task / "syscall").read_text().split()[1:], "a thread waits")
            pointers.append(("main" if task.name == process.name else (task / "comm").read_text(), int(fields[-2], 16)))
    mappings = [[int(each, 16) for each in line.split()[0].split("-")] for line in (process / "maps").read_text().splitlines()]
    with open(process / "pagemap", "rb", buffering=0) as pages:
        for name, pointer in pointers:
            for start, end in (each for each in mappings if each[0] <= pointer < each[1]):
                size = min(end - start, STACK_BYTES)  # the kernel may have merged it with the next mapping
                entries = array.array("Q", os.pread(pages.fileno(), 8 * size // mmap.PAGESIZE, 8 * start // mmap.PAGESIZE))
                # Bits 63 and 62: the page is present, or swapped out.
                yield name, size - mmap.PAGESIZE * next((place for place, bits in enumerate(entries) if bits >> 62), 0)


def stay_flat(watched: Sequence[servers.Server], repeat: Callable[[int], object], count: int) -> None:
    """Calls `repeat(count)` to warm up, and then in rounds that each double the total, until one adds nothing.

    A path that runs for the first time, or a cache that fills, spoils a round. A leak spoils all, also if it is in an array
    that grows in steps."""
    def run(times: int) -> list[Usage]:
        with testclock.hurried(32):
            repeat(times)
        return [measure(server) for server in watched]
    before, spoiled = run(count), []
    for times in (count << number for number in range(ROUNDS)):
        after = run(times)
        growths = {server.data.name: now.growth_since(then) for server, now, then in zip(watched, after, before, strict=True)}
        print(f"  {times} more: {growths}", file=sys.stderr, flush=True)
        grown = [f"{name} by {amount} {what}" for name, growth in growths.items() for what, amount in growth.items()
                 if amount > ALLOWED[what]]
        if not grown:
            return
        before = after
        spoiled.append(f"{times} more grew {', '.join(grown)}")
    raise AssertionError("; ".join(spoiled))
