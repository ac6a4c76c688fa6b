"""Decides how many tests run at once.

Some tests compute, and many mostly wait for the timers of their servers. No fixed number suits both kinds: too few lanes leave
the processors idle, and too many only slow each test down. So a few lanes are always open. A further run starts when the
processors have had idle time since the last look, and only one for each look, so that its load shows before the next decision.
"""

import dataclasses
import os
import pathlib
import time
from collections.abc import Callable

PROCESSORS: set[int] = os.sched_getaffinity(0)
LOOK_SECONDS: float = 0.5
LEAST_IDLE_CORES: float = 0.15


def idle_seconds() -> float:
    """For how long this process's processors have had nothing to do, or have waited for a disk, since the machine started."""
    names = {f"cpu{number}" for number in PROCESSORS}
    rows = [line.split() for line in pathlib.Path("/proc/stat").read_text().splitlines()]
    return sum(int(row[4]) + int(row[5]) for row in rows if row[0] in names) / os.sysconf("SC_CLK_TCK")


@dataclasses.dataclass
class Lanes:
    least: int = min(2 * len(PROCESSORS), 16)
    most: int = min(6 * len(PROCESSORS), 32)
    now: Callable[[], float] = time.monotonic
    idle: Callable[[], float] = idle_seconds

    def __post_init__(self) -> None:
        self._looked_at: float = self.now()
        self._idle_then: float = self.idle()

    def admits(self, running: int) -> bool:
        """Whether another run starts now."""
        passed = self.now() - self._looked_at
        if running >= self.least and passed < LOOK_SECONDS:
            return False
        idle_cores = (self.idle() - self._idle_then) / max(passed, LOOK_SECONDS)
        self._looked_at = self.now()
        self._idle_then = self.idle()
        return running < self.least or running < self.most and idle_cores >= LEAST_IDLE_CORES
