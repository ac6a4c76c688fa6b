"""Named checks that print one line each: `ok <name>` or `FAIL <name>: <why>`.

discovery.py compares these names with those that the script declares. So a script that stops early fails.
"""

import os
import resource
import select
import sys
import threading
import time
import traceback

from harness import crashes, testclock

# How much longer than on an idle machine anything may take. These tests find what hangs, not what is slow: in CI, others
# write to the same disk at the same time, and a single sync can take seconds.
PATIENCE = float(os.environ.get("DISTLOG_PATIENCE", 4))
# Seconds after which a wait counts as hanging. A timeout that must not be the cause of an event is set far above this.
HANG = 15 * PATIENCE
# Whether this run is a benchmark (`make bench ONLY=stalls`), in which durations have targets.
STRICT = "--strict" in sys.argv or bool(os.environ.get("DISTLOG_STRICT"))
# The usual soft limit of 1,024 is too low for tests with many connections.
OPEN_FILES = min(resource.getrlimit(resource.RLIMIT_NOFILE)[1], 1 << 20)
resource.setrlimit(resource.RLIMIT_NOFILE, (OPEN_FILES, OPEN_FILES))


class Checks:
    """Runs functions in the order in which they were declared."""

    def __init__(self):
        self._functions = []
        self.failed = []

    def __call__(self, function):
        self._functions.append(function)
        return function

    def run(self, *arguments, only=(), renew=None):
        """Runs every check with the same arguments. Returns the exit code.

        After a failed check, `renew(*arguments)` returns the arguments for the next ones. Use it if a failed check may leave
        a broken state.
        """
        for function in self._functions:
            name = function.__name__
            if only and name not in only:
                continue
            begun = time.monotonic()
            try:
                function(*arguments)
            except Exception as error:  # a failed check must not hide the ones after it
                self.failed.append(name)
                print(f"FAIL {name}: {type(error).__name__}: {first_line(error)}", flush=True)
                traceback.print_exc()
                if renew:
                    arguments = renew(*arguments)
            else:
                print(f"ok {name}", flush=True)
            took = time.monotonic() - begun
            if took > 1:
                print(f"  {name} took {took:.1f} s", file=sys.stderr, flush=True)
        return 1 if self.failed else 0

    def run_apart(self, context, only=()):
        """Runs each check with a new `context()` as its argument. Returns the exit code."""
        for name in only or [function.__name__ for function in self._functions]:
            with context() as argument:
                self.run(argument, only=[name])
        return 1 if self.failed else 0


def first_line(error):
    return str(error).strip().replace("\n", " | ")[:600]


def equal(found, expected, what="value"):
    if found != expected:
        raise AssertionError(f"{what} is {found!r}, not {expected!r}")


def true(holds, what):
    if not holds:
        raise AssertionError(what)


def scaled(brief, full):
    """For repetitions and variants: `brief` in `make test` and CI. The script needs a `# long:` line, which runs `full`."""
    return brief if os.environ.get("DISTLOG_BRIEF") else full


def may_open(files, what):
    """Whether the limit of open files is enough. If it is not, says that `what` is left out."""
    if OPEN_FILES < files:
        print(f"NOT TRIED: {what}, because they need {files} open files and the hard limit is {OPEN_FILES}")
    return OPEN_FILES >= files


def in_time(took, target, what):
    """Holds a duration to its target in a benchmark. In a test, only the event counts."""
    true(not STRICT or took <= target, f"{what} took {took:.3f} s, the target is {target} s")


def within(seconds, holds, what):
    """Waits until `holds()` returns a true value, and returns it. `seconds` is ample on an idle machine; only a hang fails."""
    seconds = max(seconds * PATIENCE, HANG)
    begun = testclock.now()
    while True:
        asked = testclock.now()
        value = holds()
        if value:
            return value
        waited = testclock.now() - begun
        if waited > seconds:
            raise AssertionError(f"not within {seconds} s: {what}")
        # A question that starts a program or opens a connection would otherwise take a whole processor.
        time.sleep(min(testclock.now() - asked, waited / 4, 0.2))
        testclock.sleep(min(0.005 + waited / 20, 0.05))


def next_line(pipe, what):
    """Like `readline`, but fails if no line comes. It bypasses the buffer of `pipe`, which must be empty."""
    line = b""
    while not line.endswith(b"\n"):
        within(0, lambda: select.select([pipe], [], [], 0.5)[0], what)
        if not (byte := os.read(pipe.fileno(), 1)):
            break
        line += byte
    return line.decode()


def give_up_after(seconds):
    """Ends this process after `PATIENCE` times `seconds`, so that no test waits forever."""
    seconds *= PATIENCE

    def end():
        testclock.sleep(seconds)
        print(f"FAIL gave up after {seconds} s", flush=True)
        for thread, frame in sys._current_frames().items():
            print(f"thread {thread}", file=sys.stderr)
            traceback.print_stack(frame, file=sys.stderr)
        crashes.report()
        sys.stderr.flush()
        os._exit(3)

    threading.Thread(target=end, daemon=True).start()
