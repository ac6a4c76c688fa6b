"""A cluster of `init --servers A` and `--add B,C`, whose first server loses its disk. Usage: grown_cluster.py [CHECK ...]"""

# more:

import pathlib
import shutil
import sys

from harness import checks, clusters, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.operations import sites

check = checks.Checks()


class Machine(clusters.Node):
    """Runs a copy of its folder from `distlogd init`."""

    def __init__(self, workspace: servers.Workspace, number: int, port: int) -> None:
        servers.Server.__init__(self, workspace, workspace.path / f"data{number}", [])
        self.id, self.host, self.port = f"node{number}", f"127.0.0.{number}", port
        self.folder = workspace.path / self.id
        workspace.servers.append(self)

    def copy(self) -> "Machine":
        shutil.copytree(self.workspace.path / "prod" / self.id, self.folder, dirs_exist_ok=True)
        return self

    def command(self) -> list[str]:
        program = str(pathlib.Path(servers.program("distlogd")).resolve())
        return ["setpriv", "--pdeathsig", "KILL", "env", "-C", str(self.folder), program,
                "serve", "--config", "distlogd.yaml", "--data", str(self.data), *self.flags]

    def client(self, *words: str, code: int | None = 0) -> str:
        admin = servers.Credentials(self.workspace.path / "prod/admin", "root")
        return sites.run("distlog-client", "--servers", self.address, "--ca", admin.ca, "--cert", admin.certificate,
                         "--key", admin.key, "--timeout", "60s", *words, code=code)


def start(*machines: Machine) -> None:
    for machine in machines:
        machine.begin()
    for machine in machines:
        machine.await_ready()


def init(workspace: servers.Workspace) -> list[Machine]:
    rpc, http, kafka, health = clusters.free_ports(4)
    sites.run("distlogd", "init", workspace.path / "prod", "--servers", f"127.0.0.1:{rpc}", "--config-dir", ".",
              "--http-port", http, "--kafka-port", kafka, "--health-port", health)
    with open(workspace.path / "prod/node1/distlogd.yaml", "a") as file:
        file.write("join.promoteAfter: 0s\nraft.electionTimeout: 1500ms\n")
    return [Machine(workspace, number, rpc) for number in (1, 2, 3)]


def add(workspace: servers.Workspace) -> None:
    said = sites.run("distlogd", "init", workspace.path / "prod", "--add", "127.0.0.2,127.0.0.3")
    true(f"Also copy again: {workspace.path}/prod/node1." in said, said)


def await_voters(machine: Machine) -> None:
    within(HANG, lambda: machine.client("servers", code=None).count(" voter ") == 2, "a leader has two further voters")
    machine.client("cluster", "health", "--wait", "--lag", "0")


def grow_and_stop(workspace: servers.Workspace) -> list[Machine]:
    first, *others = machines = init(workspace)
    start(first.copy())
    first.client("produce", "history")
    add(workspace)
    start(*(machine.copy() for machine in others))
    await_voters(first)
    for machine in machines:
        machine.kill()
    return machines


@check
def the_first_server_waits_for_the_others(workspace: servers.Workspace) -> None:
    first, second, third = grow_and_stop(workspace)
    shutil.rmtree(first.data)
    first.copy().begin()
    within(HANG, lambda: "found 1 of 3 servers" in first.log(), "it waits")
    start(second, third)
    first.await_ready()
    within(HANG, lambda: "cluster remove node1" in second.client("cluster", "status", code=None), "the alarm")
    second.client("cluster", "remove", "node1", "--yes")
    await_voters(second)
    true(first.client("consume").startswith("history\n"), "the first server has the record")


@check
def servers_that_are_added_before_the_first_start_form_one_cluster(workspace: servers.Workspace) -> None:
    machines = init(workspace)
    add(workspace)
    start(*(machine.copy() for machine in machines))
    await_voters(machines[0])


@check
def without_the_new_folder_both_sides_advise_keeping_the_history(workspace: servers.Workspace) -> None:
    first, second, third = grow_and_stop(workspace)
    start(first)
    within(HANG, lambda: "could form a second cluster" in first.log(), "it warns while it has its disk")
    first.kill()
    shutil.rmtree(first.data)
    start(first)
    start(second, third)
    within(HANG, lambda: "This cluster has the history: keep it" in second.client("cluster", "status", code=None), "the alarm")
    true("old cluster" not in second.client("cluster", "status", code=None), "the advice is that for a recovery")
    with testclock.idle_time():
        within(HANG, lambda: "That one has the history: keep it" in first.client("cluster", "health", code=None), "CLUSTER_SPLIT")
    equal(first.terminate(), 0)
    first.data.rename(f"{first.data}.aside")
    second.client("cluster", "remove", "node1", "--yes")
    first.flags = ["--join-seeds", f"{second.address},{third.address}", "--join-bootstrap-expect", "0"]
    start(first)
    await_voters(second)
    true(first.client("consume").startswith("history\n"), "the first server has the record")


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
