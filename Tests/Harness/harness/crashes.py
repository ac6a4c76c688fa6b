"""Prints the backtraces of the programs that have crashed during a test, when it ends. Tests/Support/Crashes writes them."""

import atexit
import contextlib
import os
import re
import subprocess
import sys

_pipe: int | None = None


def collect() -> None:
    """A pipe, because some programs under test have a limit on the size of their files."""
    global _pipe
    if "TEST_CRASHES" not in os.environ:
        _pipe, writer = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        os.environ["TEST_CRASHES"] = f"/proc/{os.getpid()}/fd/{writer}"
        atexit.register(report)


def take() -> str:
    """The backtraces since the last call."""
    try:
        text = "" if _pipe is None else os.read(_pipe, 1 << 16).decode(errors="replace")
    except BlockingIOError:
        return ""
    with contextlib.suppress(OSError):  # without the tools, the addresses remain
        for program in set(re.findall(r"^(\S*/distlog[^/\s]*)\(\+0x", text, re.M)):
            frame = re.compile(rf"^{re.escape(program)}\(\+(0x\w+)\).*", re.M)
            names = iter(_output("addr2line", "--functions", "--exe", program, *frame.findall(text)).splitlines()[::2])
            text = frame.sub(lambda found, names=names: next(names, found[0]), text)
        text = text and (_output("swift", "demangle", "--simplified", given=text) or text)
    return text


def _output(*command: str, given: str = "") -> str:
    return subprocess.run(command, input=given, stdout=subprocess.PIPE, text=True).stdout


def report() -> None:
    print(take(), end="", file=sys.stderr)
