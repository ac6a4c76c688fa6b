"""Runs the commands of the manual, read from its pages, on servers with its configuration.

    runbooks.py [--old FOLDER]      the programs of the version before, to upgrade from and to go back to;
                                    without it, the steps of an upgrade restart this version

Each machine is a network namespace and a folder for its /etc and /var. Where the page says to start or stop a server, also with
systemctl, this script does it; ssh runs its command here.
"""

import argparse
import os
import pathlib
import pty
import re
import shlex
import shutil
import subprocess
import sys

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.links import network

# operations.md has short sections for the alerts' links. A later page has the commands, under the same heading.
PAGES = [(servers.REPOSITORY / f"docs/{name}.md").read_text().replace("10.0.0.", "10.77.0.")
         for name in ("operations", "cluster", "backup", "access", "logs", "disk-space", "upgrade")]
SECTIONS = dict(section.split("\n", 1) for page in PAGES for section in page.split("\n## ")[1:])
EXPORTS = re.search(r"```sh\n(export .*?)```", (servers.REPOSITORY / "docs/clients.md").read_text(), re.DOTALL)[1].replace("10.0.0.", "10.77.0.")
check = checks.Checks()


class Machine(clusters.Node):
    def __init__(self, cluster, number):
        super().__init__(cluster, number, 8400, [], network.Place(number))
        self.folder, self.program = self.data, servers.program("distlogd")
        self.data, etc = self.folder / "var/lib/distlog/data", self.folder / "etc/distlog"
        self.data.mkdir(parents=True)
        shutil.copytree(cluster.workspace.certificates, etc)
        shutil.copy(servers.OLD_POLICY, etc / "policy.csv")
        settings = re.search(r"```yaml\n(.*?)```", SECTIONS["Start a cluster"], re.DOTALL)[1]
        settings = re.sub(r"node1(?!,)", self.id, settings).replace("rpc: 10.77.0.1", f"rpc: {self.host}")
        (etc / "distlogd.yaml").write_text(self.local(settings) + "join.promoteAfter: 1s\n")
        cluster.workspace.servers.append(self)

    def local(self, text):
        return re.sub(r"/(etc|var/lib)/distlog\b", lambda path: f"{self.folder}{path[0]}", text)

    def command(self):
        words = shlex.split(self.local(re.search(r"\$ distlogd (serve .*)", SECTIONS["Start a cluster"])[1]))
        return ["setpriv", "--pdeathsig", "KILL", *self.wrapper, self.program, *words, *self.flags]

    def restart(self, *flags):
        equal(self.terminate(), 0, "exit code")
        self.flags = list(flags)
        self.start()

    def wipe(self):
        self.kill()
        shutil.rmtree(self.data)
        self.data.mkdir()


class Task:
    """The commands of one section, in order. Use it with `with`, which fails if one is left over."""

    def __init__(self, cluster, heading):
        self.cluster, self.commands = cluster, re.findall(r"^ *\$ (.*)", SECTIONS[heading], re.MULTILINE)

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        if not error:
            equal(self.commands, [], "commands that were not run")
            self.cluster.client("cluster", "health", "--wait", "--timeout", "30s")
            self.cluster.leader()
            equal(self.cluster.client("consume"), b"one\ntwo\n", "records")

    def run(self, expected="", on=None, types="y", code=0):
        """Runs the next command on a terminal. Its output must contain `expected`."""
        command, machine = self.commands.pop(0), on or self.cluster.nodes[0]
        if command.startswith("systemctl restart distlogd"):
            return machine.restart()
        if command.startswith("distlogd serve"):
            return self.cluster.start()
        exports = EXPORTS if "distlog-client" in command else ""
        keyboard, terminal = pty.openpty()
        os.write(keyboard, types.encode() + b"\n")
        result = subprocess.run(
            ["bash", "-eo", "pipefail", "-c", f'ssh() {{ sh -c "$2"; }}\n{exports}{machine.local(command)}'],
            cwd=self.cluster.workspace.certificates, stdin=terminal, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env={"PATH": f"{os.path.dirname(servers.program('distlogd'))}:{os.environ['PATH']}"}, timeout=120)
        os.close(keyboard)
        os.close(terminal)
        true(result.returncode == code and expected in result.stdout, f"{command}: exit code {result.returncode}, {result.stdout}")


def wait_for_voters(cluster, count):
    within(20, lambda: len(re.findall(rb"(leader|voter) +yes", cluster.client("servers"))) == count, f"{count} voters")


@check
def start_a_cluster(cluster, _):
    with Task(cluster, "Start a cluster") as task:
        task.run("ok")
        task.run()
        task.run("healthy")
        cluster.client("produce", "--log", "default", "one", "two")


@check
def upgrade_and_go_back(cluster, old):
    new = servers.program("distlogd")
    for machine, program in [(cluster.nodes[0], new), (cluster.nodes[0], old), *((machine, new) for machine in cluster.nodes)]:
        with Task(cluster, "One server at a time") as task:
            task.run("healthy")
            machine.program = program
            task.run(on=machine)
            task.run("healthy")
    cluster.client("cluster", "upgrade", "--yes")
    with Task(cluster, "Stop and restart") as task:
        task.run()
        task.run("healthy")


@check
def writes_have_stopped(cluster, _):
    with Task(cluster, "Writes have stopped") as task:
        for machine in cluster.nodes[1:]:
            machine.kill()
        within(10, lambda: not clusters.servers_of(cluster.nodes[0]).leader_id, "there is no leader")
        task.run("Writes stopped: 1 of 3 servers up, 2 needed", code=10)
        cluster.start(cluster.nodes[1:]).await_followers()
        task.run("healthy")


@check
def add_replace_and_remove_a_server(cluster, _):
    with Task(cluster, "Add, replace or remove a server") as task:
        third, fourth = cluster.nodes[2], Machine(cluster, 4)
        fourth.flags = ["--expect", "0"]
        fourth.start()
        within(10, lambda: b"node4" in cluster.client("servers"), "it has joined")
        task.run("learner")
        cluster.client("cluster", "remove", "node4", "--yes")
        fourth.terminate()
        third.wipe()
        third.start()
        task.run()
        task.run()
        equal(len(re.findall(rb"(leader|voter) +yes", cluster.client("servers"))), 3, "voters after the wait")
        task.run("2 servers remain")
        task.run("node2")
        cluster.client("cluster", "add", third.id, third.address)
        wait_for_voters(cluster, 3)


@check
def a_disk_is_full(cluster, _):
    with Task(cluster, "A disk is full") as task:
        first = cluster.nodes[0]
        first.terminate()
        disk, saved = first.data.parent, shutil.move(first.data, first.folder / "saved")
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400m", "tmpfs", disk], check=True)
        shutil.move(saved, first.data)
        first.start()
        wait_for_voters(cluster, 3)
        cluster.client("log", "create", "clicks")
        cluster.client("produce", "--log", "clicks", text=(b"x" * 99_999 + b"\n") * 1500)
        with open(disk / "other", "wb", buffering=0) as other:
            while shutil.disk_usage(disk).free > 5_000_000:  # the server may take space meanwhile, too
                other.write(bytes(1_000_000))
        within(10, lambda: "DISK_FULL" in first.log(), "the alarm")
        task.run("clicks")
        task.run()
        task.run("healthy")


@check
def certificates(cluster, _):
    subprocess.run([servers.program("distlogd"), "init", "prod", "--servers", "10.77.0.1,10.77.0.2,10.77.0.3"],
                   cwd=cluster.workspace.certificates, check=True, capture_output=True)
    with Task(cluster, "Certificates") as task:
        task.run("good: node1.pem")
        task.run("node2.pem")
        task.run("alice.pem")


@check
def back_up_and_restore(cluster, _):
    cluster.client("cursor", "set", "billing", "--to", "1")
    with Task(cluster, "Back up and restore") as task:
        task.run("2 records")
        task.run()
        task.run("2 records")
        for machine in cluster.nodes:
            machine.wipe()
        task.run(" 2 records, offsets 0-1,")
        cluster.start()
        wait_for_voters(cluster, 3)
    equal(cluster.client("cursor", "lag", "billing"), b"1\n", "lag of the restored cursor")


@check
def limit_what_is_kept_and_measure_a_disk(cluster, _):
    with Task(cluster, "Retention") as task:
        task.run()
        task.run("100.0 GiB")
        task.commands[0] = task.commands[0].replace("5000", "0")  # the log has only two records
        task.run("2 records")
    with Task(cluster, "A disk is slow or broken") as task:
        task.commands[0] += " || [ $? = 10 ]"  # this machine's disk may be unfit
        task.run("a 4 KiB write and sync takes", on=cluster.nodes[1])  # the first machine has a small disk now


@check
def a_majority_is_lost(cluster, _):
    with Task(cluster, "A majority is lost") as task:
        name = clusters.servers_of(cluster.nodes[0]).cluster_id
        for machine in cluster.nodes[1:]:
            machine.wipe()
        cluster.nodes[0].terminate()
        task.run("with this server as the only member", types=name)
        cluster.start()
        wait_for_voters(cluster, 3)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--old", type=pathlib.Path)
    options = parser.parse_args()
    if not network.inside_own_network():
        return "this test needs network namespaces"
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        for ending in (".pem", "-key.pem"):
            shutil.copy(workspace.certificates / f"root{ending}", workspace.certificates / f"me{ending}")
        cluster = clusters.Cluster(workspace, count=0)
        cluster.nodes = [Machine(cluster, number) for number in (1, 2, 3)]
        old = str(options.old / "distlogd") if options.old else servers.program("distlogd")
        for machine in cluster.nodes:
            machine.program = old
        return check.run(cluster, old)


if __name__ == "__main__":
    sys.exit(main())
