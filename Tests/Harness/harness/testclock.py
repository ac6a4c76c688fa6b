"""The clock of the programs under test, which leaves out the machine's stalls (docs/internals/testing.md).
Python keeps the real clock.

    python -m harness.testclock COMMAND...    runs a command in idle time
"""

import contextlib
import ctypes
import hashlib
import os
import subprocess
import sys
import time

from harness import REPOSITORY, SUPPORT, crashes

_library = None


def _build(folder: str) -> str:
    sources = sorted((SUPPORT / folder).glob("*.[ch]"))
    digest = hashlib.sha256(b"".join(path.read_bytes() for path in sources)).hexdigest()
    library = REPOSITORY / ".build" / f"test-{folder.lower()}-{digest[:16]}.so"
    if not library.exists():
        library.parent.mkdir(exist_ok=True)
        own = library.with_suffix(f".{os.getpid()}")
        subprocess.run([os.environ.get("CC", "cc"), "-Wall", "-Wextra", "-Werror", "-O1", "-shared", "-fPIC", "-o", own,
                        *(path for path in sources if path.suffix == ".c")], check=True)
        own.rename(library)
    return str(library)


def start():
    """Gives the clock, and the report of crashes, to all programs that this process starts from now on.
    A script that a test has started shares both."""
    global _library
    if _library or os.environ.get("DISTLOG_REAL_TIME"):
        return
    path, inherited = _build("Clock"), os.environ.get("TEST_CLOCK")
    library = ctypes.CDLL(path)
    library.test_clock_now.restype = library.test_clock_date.restype = ctypes.c_int64
    memory = inherited or f"/proc/{os.getpid()}/fd/{os.memfd_create('test-clock')}"
    if not library.test_clock_attach(memory.encode()) or not (inherited or library.test_clock_start()):
        raise OSError(f"the test clock at {memory} cannot be used; DISTLOG_REAL_TIME=1 does without it")
    preloaded = [os.environ.get("LD_PRELOAD"), path, _build("Crashes")]
    os.environ.update(TEST_CLOCK=memory, LD_PRELOAD=":".join(filter(None, preloaded)))
    crashes.collect()
    _library = library


def now():
    """In seconds."""
    return _library.test_clock_now() / 1e9 if _library else time.monotonic()


def date():
    """The programs' wall clock, in seconds since 1970."""
    return _library.test_clock_date() / 1e9 if _library else time.time()


def sleep(seconds):
    """Lets so much time pass for the programs."""
    end = now() + seconds
    time.sleep(max(seconds, 0))
    while (left := end - now()) > 0:
        time.sleep(max(left, 0.025))  # each wake-up is work, and can hold the clock


def rest(seconds):
    """Lets so much time pass in which no thread has work, so that the timers of that time have had their effect."""
    with idle_time():
        sleep(seconds)


@contextlib.contextmanager
def idle_time():
    """For steps that must precede a timer: the clock is held while any thread of the test has work. Not for steps under load."""
    with contextlib.ExitStack() as ends:
        if _library:
            _library.test_clock_add_idle_users(1)
            ends.callback(_library.test_clock_add_idle_users, -1)
        yield


@contextlib.contextmanager
def hurried(factor: int):
    """Like `idle_time`, but that time passes `factor` times faster. So do the limits of `checks.within`."""
    with idle_time(), contextlib.ExitStack() as ends:
        if _library:
            _library.test_clock_set_haste(factor)
            ends.callback(_library.test_clock_set_haste, 0)
        yield


@contextlib.contextmanager
def with_date():
    """The programs' wall clock, by which certificates, tokens and logs expire, follows the test clock. Then it catches up."""
    with contextlib.ExitStack() as ends:
        if _library:
            _library.test_clock_set_date(1)
            ends.callback(_library.test_clock_set_date, 0)
        yield


if __name__ == "__main__":
    start()
    with idle_time():
        sys.exit(subprocess.call(sys.argv[1:]))
