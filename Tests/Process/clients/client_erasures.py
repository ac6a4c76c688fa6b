"""What the command line and the Python library say about erasures, also while servers fail.

    client_erasures.py [CHECK ...]
"""

import asyncio
import concurrent.futures
import json
import signal
import sys
from unittest import mock

import distlog
from distlog import DistlogError, Record
from harness import checks, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients import pythonlibrary
from harness.clients.pythonlibrary import raises, values
from harness.clients.readerprograms import running
from harness.kafka import kafkas

check = checks.Checks()


def run(cluster: kafkas.Cluster, line: str, **options: object) -> str:
    return cluster.client(*line.split(), **options).decode()


@check
def the_command_says_what_it_has_not_erased(cluster: kafkas.Cluster, client: distlog.Client) -> None:
    client.create_log("a.people")
    client.create_queue("a.jobs")
    client.produce(Record("1", key="alice"), Record("2", key=b"\xff"), Record("3", key="bob"), log="a.people")
    client.produce(Record("job", key="alice"), log="a.jobs")
    run(cluster, "erase a.* --key alice", code=64, says="not searched: a.jobs")
    run(cluster, "erase a.people --key alcie --yes", says="no record matches")
    answer = json.loads(run(cluster, "-o json erase a.* --key YWxpY2U= --key /w== --base64 --yes", says="not searched: a.jobs"))
    equal((answer["records"], answer["finished"], values(client, "a.people")), (2, False, ["3"]))
    true("pending" not in answer["erasure"], "the result claims to know where bytes remain")
    listed = json.loads(run(cluster, "-o json erasure list"))["erasures"][-1]
    equal((listed["id"], len(listed["pending"])), (answer["erasure"]["id"], 3))
    client.create_log("b.people")
    password = cluster.workspace.path / "clerk.password"
    password.write_text(run(cluster, "user create clerk --action truncate --on a.*"))
    run(cluster, f"--user clerk --password-file {password} erase * --key bob --yes", code=77, says="every log")
    raises(TypeError, lambda: client.erase("a.people", keys=["bob", None]), "str or bytes")
    equal(values(client, "a.people"), ["3"])


@check
def a_wait_begins_with_what_is_erased(cluster: kafkas.Cluster, client: distlog.Client) -> None:
    client.create_log("waits")
    client.produce(Record("1", key="alice"), log="waits")
    with running(cluster, "erase", "waits", "--key", "alice", "--yes", "--wait") as command:
        line = command.stdout.readline().decode()
        true(line.startswith(f"erased 1 record of waits; erasure {client.erasures()[-1].id} "), line)
        command.send_signal(signal.SIGINT)
        equal((command.wait(HANG), command.stdout.read()), (130, b""))


@check
def a_wait_outlasts_an_outage(cluster: kafkas.Cluster, client: distlog.Client) -> None:
    saved = cluster.nodes[0].data / "saved-1"
    saved.mkdir()
    outcomes: list[object] = []
    is_open = distlog.aio.Client._is_open

    async def observed(self: distlog.aio.Client, id: int) -> bool:
        try:
            outcomes.append(await is_open(self, id))
        except DistlogError as error:
            outcomes.append(error)
            raise
        return bool(outcomes[-1])

    async def wait(id: int) -> None:
        async with pythonlibrary.client(cluster, distlog.aio.Client, timeout=4) as waiting:
            await waiting.await_erasure(id)

    with (running(cluster, "erase", "--deleted", "--yes", "--now", "--wait", "--timeout", "4s") as command,
          concurrent.futures.ThreadPoolExecutor() as pool, mock.patch.object(distlog.aio.Client, "_is_open", observed)):
        command.stdout.readline()
        waiting = pool.submit(asyncio.run, wait(client.erasures()[-1].id))
        with testclock.idle_time():
            true(b"still pending" in command.stderr.readline(), "the command does not say what it waits for")
            within(HANG, lambda: outcomes, "the library's first question")
            for node in cluster.nodes:
                node.kill()
            try:
                # Each call warns once, so the second warning follows a call that has failed.
                warnings = (line for line in command.stderr if b"waiting up to" in line)
                true(next(warnings, None) and next(warnings, None), "the command has given up")
                within(HANG, lambda: isinstance(outcomes[-1], DistlogError), "the library's question fails")
            finally:
                saved.rmdir()
                cluster.start()
            waiting.result(HANG)
            true(b"is finished" in command.stdout.readline(), "the command does not report the end")
            equal(command.wait(HANG), 0)
    equal(client.erasures(), [])


@check
def the_library_leaves_a_frozen_leader_and_gives_up_without_a_majority(cluster: kafkas.Cluster, _: distlog.Client) -> None:
    with pythonlibrary.client(cluster, timeout=4) as client:
        client.create_log("frozen")
        client.produce(Record("1", key="alice"), log="frozen")
        (frozen := cluster.leader()).freeze()
        with testclock.idle_time():
            result = client.erase("frozen", key="alice")
            equal((result.records, result.unconfirmed), (1, [frozen.id]))
            frozen.kill()
            cluster.leader().kill()
            raises(DistlogError, lambda: client.erase("frozen", key="bob"))


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        with pythonlibrary.client(cluster := kafkas.cluster(workspace, elections=True), timeout=HANG) as client:
            sys.exit(check.run(cluster, client, only=sys.argv[1:]))
