"""The timers of a real client follow the test clock."""

# test:

import contextlib
import os
import socket
import subprocess
import sys
import time

from harness import checks, servers, testclock
from harness.checks import equal, true

check = checks.Checks()


@contextlib.contextmanager
def waiting_client(workspace):
    """A client that has begun to wait for a server which never answers. Afterwards it must reach its timeout."""
    with socket.create_server(("127.0.0.1", 0)) as mute, testclock.idle_time():
        command = [servers.program("distlog-client"), "servers", "--servers", f"127.0.0.1:{mute.getsockname()[1]}",
                   "--ca", workspace.certificate("root").ca, "--timeout", "1s"]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL) as client, mute.accept()[0]:
            yield client
            equal(client.wait(checks.HANG), 69, "exit code")


@check
def a_pause_of_the_test_ends_no_timeout(workspace):
    with waiting_client(workspace) as client:
        subprocess.run(["sh", "-c", 'kill -STOP "$0"; sleep 1.5; kill -CONT "$0"', str(os.getpid())], check=True)
        true(client.poll() is None, "the client has given up")


@check
def slow_work_ends_no_timeout(workspace):
    with waiting_client(workspace) as client:
        end = time.monotonic() + 1.5
        while time.monotonic() < end:
            true(client.poll() is None, "the client has given up")


if __name__ == "__main__":
    checks.give_up_after(60)
    sys.exit(check.run_apart(servers.Workspace))
