"""Runs an application's tests with the pytest fixtures of the Python library."""

# ci:

import os
import subprocess
import sys

from harness import checks, servers
from harness.checks import equal, true

check = checks.Checks()
TESTS = """
import distlog, pytest
addresses, of_a_module = [], distlog.Client(ca=CA)

@pytest.mark.parametrize("log", ["orders", "orders", "default", "default"])
def test_each_test_begins_empty(distlog_client, distlog_server, log):
    client = distlog_client
    assert ([each.name for each in client.logs()], client.groups(), client.queues()) == (["default"], [], [])
    client.create_log("orders", index=True)
    with distlog.Client() as of_the_application:
        assert of_the_application.produce("first", log=log) == 0
    assert client.cursors(log="*") == []
    assert of_a_module.produce("second", log=log) == 1
    client.commit("reader", 1, log=log)
    client.create_group("workers", log)
    client.create_queue("jobs")
    client.create_log("topic", partitions=3)
    addresses.append(distlog_server.environment["DISTLOG_CA"])

def test_only_a_used_default_log_costs_a_new_server():
    assert [addresses.count(each) for each in addresses] == [3, 3, 3, 1]
"""


def pytest(workspace, program):
    (workspace.path / "test_application.py").write_text(f"CA = {str(workspace.certificate('root').ca)!r}" + TESTS)
    return subprocess.run([sys.executable, "-B", "-m", "pytest", "-q", "-p", "distlog.testing", "--distlogd", program,
                           "--basetemp", workspace.path / "pytest"], cwd=workspace.path, capture_output=True, text=True,
                          env=os.environ | {"DISTLOG_SERVERS": "127.0.0.1:1", "DISTLOG_LOG": "of-the-developer"}, timeout=200)


@check
def each_test_gets_a_clean_server(workspace):
    done = pytest(workspace, servers.program("distlogd"))
    true(done.returncode == 0 and "5 passed" in done.stdout, done.stdout + done.stderr)
    equal(subprocess.run(["pgrep", "-f", str(workspace.path / "pytest")], capture_output=True).stdout, b"", "servers that remain")


@check
def a_missing_program_is_named(workspace):
    true("there is no program distlogd-typo" in pytest(workspace, "distlogd-typo").stdout, "the advice")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace, only=sys.argv[1:]))
