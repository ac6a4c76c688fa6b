"""Named checks that print one line each: `ok <name>` or `FAIL <name>: <why>`.

discovery.py compares these names with those that the script declares. So a script that stops early fails.
"""

import contextlib
import functools
import os
import sys
import tempfile
import threading
import time
import traceback

# How much longer than on an idle machine anything may take. These tests find what hangs, not what is slow: in CI, others
# write to the same disk at the same time, and a single sync can take seconds.
PATIENCE = float(os.environ.get("DISTLOG_PATIENCE", 4))
# Seconds after which a wait counts as hanging. A timeout that must not be the cause of an event is set far above this.
HANG = 15 * PATIENCE
# Whether this run is a benchmark (`make bench-stalls`), in which durations have targets.
STRICT = "--strict" in sys.argv or bool(os.environ.get("DISTLOG_STRICT"))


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


def in_time(took, target, what):
    """Holds a duration to its target in a benchmark. In a test, only the event counts."""
    true(not STRICT or took <= target, f"{what} took {took:.3f} s, the target is {target} s")


class TooSlow(AssertionError):
    """A check has established that it missed its own precondition, so its result says nothing about the product."""


@contextlib.contextmanager
def lifetime(seconds):
    """For steps that need something which expires `seconds` after their start. If they fail later than that, it is TooSlow."""
    end = time.monotonic() + seconds
    try:
        yield
    except Exception as error:
        if time.monotonic() < end:
            raise
        raise TooSlow(f"the lifetime of {seconds} s had ended: {first_line(error)}") from error


@contextlib.contextmanager
def no_stall(seconds):
    """For steps that race a timeout. If they fail after processor or disk have stalled for `seconds`, it is TooSlow.
    The product cannot excuse itself: a thread of this process measures the stalls."""
    ended, gaps = threading.Event(), []

    def watch(last):
        with tempfile.TemporaryFile(buffering=0) as file:
            is_last = False
            while not is_last:
                is_last = ended.wait(0.1)
                file.write(b".")
                os.fdatasync(file.fileno())
                gaps.append(time.monotonic() - last)
                last += gaps[-1]
    watcher = threading.Thread(target=watch, args=[time.monotonic()], daemon=True)
    watcher.start()
    try:
        yield
    except Exception as error:
        ended.set()
        watcher.join()
        if max(gaps) < seconds:
            raise
        raise TooSlow(f"the machine stalled for {max(gaps):.1f} s: {first_line(error)}") from error
    finally:
        ended.set()


def stretching(function):
    """For a check that has to act before a lifetime ends, and then waits for that end. It gets a factor for its lifetimes as
    its last argument. It is repeated with longer ones after TooSlow or a stall. Any other failure counts at once."""
    @functools.wraps(function)
    def stretched(*arguments):
        for factor in 1, 4:
            try:
                with no_stall(0.6 * factor):
                    return function(*arguments, factor)
            except TooSlow as error:
                print(f"{function.__name__} is repeated: {first_line(error)}", flush=True)
        return function(*arguments, 16)
    return stretched


def within(seconds, holds, what):
    """Waits until `holds()` returns a true value, and returns it. `seconds` is ample on an idle machine; only a hang fails."""
    seconds = max(seconds * PATIENCE, HANG)
    end = time.monotonic() + seconds
    while True:
        value = holds()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError(f"not within {seconds} s: {what}")
        time.sleep(0.005)


def give_up_after(seconds):
    """Ends this process after `PATIENCE` times `seconds`, so that no test waits forever."""
    seconds *= PATIENCE

    def end():
        print(f"FAIL gave up after {seconds} s", flush=True)
        for thread, frame in sys._current_frames().items():
            print(f"thread {thread}", file=sys.stderr)
            traceback.print_stack(frame, file=sys.stderr)
        sys.stderr.flush()
        os._exit(3)

    timer = threading.Timer(seconds, end)
    timer.daemon = True
    timer.start()
