"""Runs Celery's commands, each with its children in a process group."""

import contextlib
import os
import signal
import subprocess
import sys

from harness.checks import HANG, equal


class Command:
    """Its output goes to a file."""

    def __init__(self, process, path):
        self.process = process
        self._path = path

    def output(self):
        return self._path.read_text()

    def finish(self):
        """Waits for its end, and returns what it has printed."""
        equal(self.process.wait(3 * HANG), 0, "Celery's exit code")
        return self.output()

    def stop(self):
        """A warm shutdown."""
        self.process.terminate()
        return self.finish()

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


@contextlib.contextmanager
def celery(folder, variables, *words):
    path = folder / f"celery-{len(list(folder.glob('celery-*.log')))}.log"
    with path.open("w") as output:
        process = subprocess.Popen([sys.executable, "-u", "-m", "celery", *map(str, words)], cwd=folder, env=variables,
                                   stdout=output, stderr=subprocess.STDOUT, start_new_session=True)
    command = Command(process, path)
    try:
        yield command
    except Exception:
        print(command.output()[-4000:], file=sys.stderr)
        raise
    finally:
        command.kill()
