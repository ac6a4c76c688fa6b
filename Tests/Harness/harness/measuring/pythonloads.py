"""Runs the loads of Benchmarks/loads/python_loads.py, and the peers that they need."""

import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator

from harness import checks, clusters, servers

PEERS: list[str] = ["dramatiq==2.2.1", "celery==5.7.0", "redis==8.2.1", "packaging==26.2"]  # Celery does not declare the last
LOADS: pathlib.Path = servers.REPOSITORY / "Benchmarks/loads/python_loads.py"


def peers_python() -> str:
    """An environment of their own, so that the tests need not install them."""
    folder: pathlib.Path = servers.REPOSITORY / ".tools/python-peers"
    if not (folder / "bin/pip").exists():
        subprocess.run([sys.executable, "-m", "venv", folder], check=True)
    subprocess.run([folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check", *PEERS], check=True)
    return str(folder / "bin/python")


@contextlib.contextmanager
def valkey(folder: pathlib.Path) -> Iterator[str]:
    """Yields its URL."""
    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0
    program: str = subprocess.check_output(
        [servers.REPOSITORY / "scripts/test/conda-program.sh", "valkey-server", "valkey-server=9.1"], text=True).strip()
    port: int = clusters.free_ports(1)[0]
    with subprocess.Popen([program, "--bind", "127.0.0.1", "--port", str(port), "--dir", folder, "--save", "",
                           "--appendonly", "yes", "--appendfsync", "always"], stdout=subprocess.DEVNULL) as process:
        try:
            checks.within(10, listens, "Valkey listens")
            yield f"redis://127.0.0.1:{port}"
        finally:
            process.kill()


def measure(python: str, load: str, count: int, size: int, variables: dict[str, str],
            at_mark: Callable[[int], object] = id) -> float:
    """The CPU time for one record or job, in µs. `at_mark` gets the numbers of the first and the last one that count."""
    with subprocess.Popen([python, LOADS, load, str(count), str(size)], env=variables, stdout=subprocess.PIPE, text=True,
                          start_new_session=True) as process:
        try:
            marks: list[list[str]] = []
            for _ in range(2):
                marks.append(process.stdout.readline().split())
                checks.true(marks[-1][:1] == ["mark"], f"{load} has printed {marks}")
                at_mark(int(marks[-1][1]))
            if not load.endswith(".work"):
                checks.equal(process.wait(), 0, f"the exit code of {load}")
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
    first, last = marks
    return (float(last[2]) - float(first[2])) / (int(last[1]) - int(first[1])) * 1e6
