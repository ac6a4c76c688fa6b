"""Reads the commands on a page of the manual, and runs them as its reader does."""

import contextlib
import dataclasses
import os
import pathlib
import re
import signal
import subprocess
import tempfile

from harness import clusters, servers, testclock
from harness.checks import HANG, equal, true, within

BLOCK = re.compile(r"(?:^<!-- ([^\n]*) -->\n)?^```(\w*)\n(.*?)^```$", re.M | re.S)
# A busy machine must neither depose the leader nor make a client give up.
PATIENT = {"DISTLOG_RAFT_ELECTION_TIMEOUT": clusters.CALM[1], "DISTLOG_RAFT_SLOW_DISK_TIMEOUT": "1h",
           "DISTLOG_TIMEOUT": servers.CLIENT_TIMEOUT}


@dataclasses.dataclass
class Step:
    """A block `sh`, the comment above it, and the block `text` after it."""

    commands: str
    marker: str
    output: str = ""

    def compare(self, printed, placeholders):
        """In the expected output, `<name>` is a pattern of `placeholders`, and the line `...` any lines. Padding is ignored."""
        def lines(text):
            return [" ".join(line.split()) + "\n" for line in text.strip().splitlines()]
        pattern = "".join(r"(?:.*\n)*" if line == "...\n" else re.escape(line) for line in lines(self.output))
        pattern = re.sub(r"<(\w+)>", lambda found: f"(?:{placeholders[found[1]]})", pattern)
        true(re.fullmatch(pattern, "".join(lines(printed))), f"{self.commands}printed\n{printed}and not\n{self.output}")


def steps(page):
    found = []
    for marker, language, text in BLOCK.findall((servers.REPOSITORY / page).read_text()):
        if language == "sh":
            found.append(Step(text, marker))
        elif language == "text" and found:
            found[-1].output += text
    return found


@contextlib.contextmanager
def checkout():
    """A temporary folder that has the programs under test where `make run` builds them."""
    testclock.start()
    with tempfile.TemporaryDirectory(prefix="distlog-") as name:
        folder = pathlib.Path(name)
        (folder / ".build").mkdir()
        (folder / ".build/debug").symlink_to(pathlib.Path(servers.program("distlogd")).resolve().parent)
        yield folder


def dev_ports():
    """Options that give `distlogd dev` free ports."""
    first = clusters.first_port((0, 100, 200, 300))
    return f"--port {first} --kafka-port {first + 300}"


class Terminal:
    """One bash, which ends at the first command that fails. Use it with `with`."""

    _PROMPT = "\0"

    def __init__(self, folder, **variables):
        self._screen, self._seen, self._commands = tempfile.TemporaryFile("ab+"), 0, ""
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("DISTLOG_")}
        # If the script is killed, the shell ends, and with it its jobs.
        self._shell = subprocess.Popen(
            ["setpriv", "--pdeathsig", "TERM", "bash", "-euo", "pipefail"], cwd=folder, env=inherited | PATIENT | variables,
            stdin=subprocess.PIPE, stdout=self._screen, stderr=self._screen, text=True, start_new_session=True)
        self.run("trap 'kill -- -$$' EXIT; trap : INT")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._shell.pid, signal.SIGKILL)
        self._shell.communicate(timeout=HANG)
        self._screen.close()

    def run(self, commands, until=_PROMPT):
        """Returns both outputs, when the commands have ended or have printed the pattern `until`."""
        self._commands = commands
        print(f"{{\n{commands}\n}} </dev/null; printf '%s\\0' \" $?\"", file=self._shell.stdin, flush=True)
        return self._read(until)

    def interrupt(self):
        """Presses Ctrl-C, and waits for the prompt."""
        os.killpg(self._shell.pid, signal.SIGINT)
        return self._read(self._PROMPT)

    def _read(self, until):
        def unread():
            return os.pread(self._screen.fileno(), 1 << 20, self._seen).decode()
        with contextlib.suppress(AssertionError):  # reported below, with the output
            within(60, lambda: self._shell.poll() is not None or re.search(until, unread()), "the commands end")
        found = re.match(f"(?s:.*?){until}", unread())
        true(found, f"{self._commands} {'hangs' if self._shell.poll() is None else 'failed'} after printing\n{unread()}")
        self._seen += len(found[0].encode())
        if until != self._PROMPT:
            return found[0]
        printed, _, code = found[0][:-1].rpartition(" ")
        equal(code, "0", f"the exit code of {self._commands} ({printed})")
        return printed


@contextlib.contextmanager
def dev(folder, command):
    """Runs a command `distlogd dev` in a terminal of its own, until the block ends. Yields what it prints at its start."""
    with Terminal(folder) as terminal:
        printed = terminal.run(f"{command.strip()} {dev_ports()}", until=r"\nready .*\n")
        try:
            yield printed
        finally:
            terminal.interrupt()
