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
    client.produce(Record("1", key="alice"), Record("2", key=b"\xff"), Record("3", key="bob"), log="a.people")
    run(cluster, "erase a.people --key alcie --yes", says="no record matches")
    run(cluster, "erase a.people --key alice --tag Address --yes", code=64, says="Two commands")
    raises(ValueError, lambda: client.erase("a.people", key="alice", tag="Address"), "two erasures")
    answer = json.loads(run(cluster, "-o json erase a.* --key YWxpY2U= --key /w== --base64 --yes"))
    equal((answer["records"], answer["finished"], values(client, "a.people")), (2, False, ["3"]))
    true("pending" not in answer["erasure"], "the result claims to know where bytes remain")
    listed = json.loads(run(cluster, "-o json erasure list"))["erasures"][-1]
    equal((listed["id"], len(listed["pending"])), (answer["erasure"]["id"], 3))
    raises(TypeError, lambda: client.erase("a.people", keys=["bob", None]), "str or bytes")
    client.create_log("b.people")
    client.produce(Record("4", key="bob"), log="b.people")
    password = cluster.workspace.path / "clerk.password"
    password.write_text(run(cluster, "user create clerk --action truncate --on a.*"))
    shown = run(cluster, f"--user clerk --password-file {password} erase * --key bob --yes --wait", code=10,
                says='has not searched other logs that match "*": user:clerk lacks the right `truncate`')
    true(shown.startswith("erased 1 record of a.people;"), shown)
    equal((values(client, "a.people"), values(client, "b.people")), ([], ["4"]))


@check
def a_file_of_keys_is_counted_key_by_key(cluster: kafkas.Cluster, client: distlog.Client) -> None:
    client.create_log("leavers")
    client.produce(*(Record("-", key=key) for key in ("ada", "zoë", "ada", "stays")), log="leavers")
    file = cluster.workspace.path / "keys.txt"
    expected = [{"key": "ada", "records": 2}, {"key": "nobody", "records": 0}, {"key": "zoë", "records": 1}]
    for text, encoding in (("ada\r\nnobody\r\nzoë\r\n", "utf-8-sig"), ("ada \n\nnobody\nada\n\tzoë", "utf-8"),
                           ("ada\r\nnobody\r\nzoë\r\n", "utf-16"), ("ada\rnobody\rzoë\r", "utf-8")):
        file.write_bytes(text.encode(encoding))
        found = run(cluster, f"-o json erase leavers --keys-from {file} --dry-run", says="no record has the key")
        equal(json.loads(found)["matches"], expected, f"the counts for {text!r} in {encoding}")
    equal(client.erase("leavers", keys=["zoë", b"ada\r"], dry_run=True).matches, {"zoë": 1, b"ada\r": 0})
    file.write_text("\r\n")
    run(cluster, f"erase leavers --keys-from {file} --yes", code=64, says="has no key")
    run(cluster, f"erase leavers --keys-from {file}.none --yes", code=74, says="No such file")
    shown = run(cluster, "erase leavers --keys-from - --yes", text="ada\r\nnobody\r\nzoë".encode("utf-8-sig"),
                says='no record has the key "nobody"')
    equal([line.split() for line in shown.splitlines()[:4]], [["KEY", "RECORDS"], ["ada", "2"], ["nobody", "0"], ["zoë", "1"]])
    equal(values(client, "leavers"), ["-"])


@check
def a_cache_that_has_missed_a_tombstone_is_told(cluster: kafkas.Cluster, client: distlog.Client) -> None:
    client.create_log("cache", compact=True)
    client.produce(Record("1", key="ada"), Record("2", key="bob"), log="cache")
    for name in "python", "shell", "skips", "prompt":
        equal(values(client, "cache", cursor=name), ["1", "2"])
    erasure = client.erase("cache", key="ada", now=True).erasure
    equal(values(client, "cache", cursor="prompt"), [""])
    client.produce(Record("3", key="eve"), log="cache")
    client.await_erasure(erasure.id)
    equal(raises(DistlogError, lambda: values(client, "cache", cursor="python"), "erasure").reason, "OFFSET_TRUNCATED")
    run(cluster, "consume cache --cursor shell", code=11, says="erasure")
    losses: list[int] = []
    equal((values(client, "cache", cursor="skips", on_lost=losses.append), losses), (["3"], [1]))
    equal([values(client, "cache", cursor=name) for name in ("skips", "prompt", "new")], [[], ["3"], ["2", "3"]])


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
    page_of = distlog.aio.Client._page_of

    async def observed(self: distlog.aio.Client, id: int) -> object:
        try:
            outcomes.append(await page_of(self, id))
        except DistlogError as error:
            outcomes.append(error)
            raise
        return outcomes[-1]

    async def wait(id: int) -> None:
        async with pythonlibrary.client(cluster, distlog.aio.Client, timeout=4) as waiting:
            await waiting.await_erasure(id)

    with (running(cluster, "erase", "--deleted", "--yes", "--now", "--wait", "--timeout", "4s") as command,
          concurrent.futures.ThreadPoolExecutor() as pool, mock.patch.object(distlog.aio.Client, "_page_of", observed)):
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
            error = raises(DistlogError, lambda: client.erase("frozen", key="alice"), frozen.id)
            equal((error.reason, error.metadata["records"], values(client, "frozen")), ("UNCONFIRMED", "1", []))
            frozen.kill()
            cluster.leader().kill()
            raises(DistlogError, lambda: client.erase("frozen", key="bob"))


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        with pythonlibrary.client(cluster := kafkas.cluster(workspace, elections=True), timeout=HANG) as client:
            sys.exit(check.run(cluster, client, only=sys.argv[1:]))
