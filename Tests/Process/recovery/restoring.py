"""Where a backup can be restored, and what happens if it is restored on several servers.

    restoring.py [CHECK ...]
"""

import json
import shutil
import subprocess
import sys

import grpc

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.storage.offlinetools import distlogd, single
from harness.storage.packedlogs import MIB
from harness.storage.packfiles import files

check = checks.Checks()


def backed_up(workspace):
    cluster, node, client = single(workspace)
    client.produce("", b"first")
    cluster.client("backup", str(workspace.path / "backup"))
    node.kill()
    return cluster, workspace.path / "backup"


def served(node, log):
    """A log's records. Packs that a server has just fetched are unavailable until it has noted the commit index."""
    def read():
        try:
            return Client(node).read(log)
        except grpc.RpcError as error:
            equal(error.code(), grpc.StatusCode.UNAVAILABLE)
            return None
    return within(30, read, f"{node.id} serves {log}")


def run(*words):
    return subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=120, check=False)


@check
def a_new_volume_counts_as_an_empty_folder(workspace):
    _, backup = backed_up(workspace)
    program, server = servers.program("distlogd"), workspace.server(data="volume")
    for name in "volume", "configuration":
        (workspace.path / name / "lost+found").mkdir(parents=True)
    distlogd("init", workspace.path / "configuration")
    cut = workspace.path / "cut"
    cut.write_bytes(backup.read_bytes()[:-1])
    distlogd("restore", cut, "--data", server.data, code=74)
    equal([path.name for path in server.data.iterdir()], ["lost+found"], "what a failed restore leaves")
    with subprocess.Popen([program, "restore", "-", "--data", server.data], stdin=subprocess.PIPE, bufsize=0) as killed:
        killed.stdin.write(cut.read_bytes())
        within(30, lambda: list(server.data.glob("*/identity")), "the restore has begun")
        true(run(program, "restore", backup, "--data", server.data).returncode != 0, "a second restore is refused meanwhile")
        killed.kill()
    # As if it had been killed between its last two steps.
    (server.data / "unfinished-restore" / "logs").rename(server.data / "logs")
    true("a restore is not finished" in run(*server.command()).stderr, "no server starts on a part of a restore")
    true("for one server" in run(program, "restore", backup, "--data", server.data).stderr, "restore says whom it is for")
    equal(sorted(path.name for path in server.data.iterdir()), ["identity", "lock", "logs", "lost+found"])
    equal(Client(server.start()).read(""), [b"first"])
    if run("unshare", "-rm", "mount", "-t", "tmpfs", "none", workspace.path).returncode != 0:
        print("NOT TRIED: a restore to a mount point, because nothing can be mounted here")
        return
    point = workspace.path / "point"
    point.mkdir()
    for mount in "-t tmpfs none", '--bind "$2"':
        script = f'mount {mount} "$2" && "$0" restore "$1" --data "$2" && "$0" dump "$2" -o table'
        done = run("unshare", "-rm", "sh", "-c", script, program, backup, point)
        true("first" in done.stdout, f"mount {mount}: {done.stderr}")


@check
def a_client_refuses_addresses_of_several_restored_clusters(workspace):
    cluster, backup = backed_up(workspace)
    for flag in "--new-cluster-id", "--keep-cluster-id":
        copies = [workspace.server(data=f"copy{flag}{number}") for number in range(3)]
        for copy in copies:
            distlogd("restore", backup, "--data", copy.data, flag)
            equal(Client(copy.start()).read(""), [b"first"])
        addresses = ",".join(copy.address for copy in copies)
        for command in "cluster health", "cluster status", "cluster verify", "produce second", "consume":
            cluster.client(*command.split(), "--timeout", "1m", servers_at=addresses, code=78, says="different clusters")
        equal([Client(copy).read("") for copy in copies], [[b"first"]] * 3, "records after the refusal")
        for copy in copies[1:]:
            copy.kill()
        # Neither a server that is down nor a second name of the same server is another cluster.
        cluster.client("produce", "second", servers_at=f"{addresses},localhost:{copies[0].port}")


@check
def backups_work_without_the_oldest_checkpoint(workspace):
    for logs in ["default"], ["default", "orders"]:
        cluster, node, client = single(workspace)
        for name in logs[1:]:
            client.create(name, retention_records=1000)
        values = [b"%d" % number + bytes(MIB // 4 // len(logs)) for number in range(14)]
        for value in values:
            for name in logs:
                client.produce(name, value)
        oldest = files(node, "*.store")[0]
        for name in logs:
            client.truncate(name, 5)
        cluster.client("cursor", "set", "billing", "--to", "7")
        within(30, lambda oldest=oldest: not oldest.exists(), "the oldest segment is removed")
        equal(node.terminate(), 0)
        distlogd("verify", node.data)
        lost = files(node, "*.checkpoint")[0]
        half = b"XXXX" + lost.read_bytes()[4:]
        lost.write_bytes(half)
        distlogd("verify", node.data)
        true(lost.read_bytes() == half, "verify changes nothing")
        # With named logs, only the checkpoint of the stop is left. It is not at the end of a segment.
        for path in files(node, "*.checkpoint") if logs[1:] else [lost]:
            path.unlink()
        findings = json.loads(distlogd("verify", node.data, "-o", "json", code=10))["findings"]
        equal([(finding["file"], finding["damage"]) for finding in findings], [(str(lost), False)])
        node.start()
        backup = workspace.path / f"backup{len(logs)}"
        cluster.client("backup", str(backup))
        cluster.client("backup", "--local", "-")
        node.kill()
        shutil.rmtree(node.data)
        distlogd("restore", backup, "--data", node.data)
        node.start()
        cluster.another().start()
        cluster.client("cluster", "health", "--wait", "--lag", "0", "--timeout", "50s")
        for each in cluster.nodes:
            true(all(served(each, name) == values[5:] for name in logs), f"{each.id} has all records of {logs}")
        true(b"billing" in cluster.client("cursor", "list"), "the cursor is restored")
        equal(node.terminate(), 0)
        distlogd("verify", node.data)
        cluster.discard()


if __name__ == "__main__":
    checks.give_up_after(900)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
