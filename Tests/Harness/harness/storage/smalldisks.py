"""Clusters whose servers each have a small file system of their own."""

import contextlib
import errno
import json
import random
import subprocess

import grpc

from harness import checks, clusters, servers
from harness.clients import stubs
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.storage import ext4

MIB = 1 << 20
LONG = checks.HANG  # seconds


class FullDisk:
    """Another program's file on a server's disk."""

    def __init__(self, folder):
        self.path = folder / "ballast"

    def fill(self, leaving=0):
        with open(self.path, "ab", buffering=0) as file:
            size = MIB
            while size >= 1024:
                try:
                    file.write(bytes(size))
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise
                    size //= 2
            file.truncate(max(0, self.path.stat().st_size - leaving))

    def free(self):
        self.path.unlink(missing_ok=True)


class SmallDisks:
    """Servers of which the first leads. Sizes are counted in segments."""

    def __init__(self, cluster, segment):
        self.cluster, self.nodes, self.segment = cluster, cluster.nodes, segment
        self.ballast = [FullDisk(node.data.parent) for node in self.nodes]
        self.chance = random.Random(1)
        self.client = None

    @property
    def value(self):
        """A new one each time, so that compression frees no space."""
        return self.chance.randbytes(self.segment // 66)

    def start(self):
        self.cluster.start()
        self.lead(self.nodes[0])

    def stop_and_fill(self, leaving=0):
        """A stop frees what the open segment has taken ahead, so that a server has only its reserve and `leaving` bytes."""
        for node, ballast in zip(self.nodes, self.ballast, strict=True):
            checks.equal(node.terminate(), 0, "exit code")
            ballast.fill(leaving)

    def lead(self, node):
        self.cluster.lead(node)
        self.client = Client(node)

    def accepts(self, log, value=b"probe"):
        """Whether a record is stored. It must be refused for a full disk otherwise, unless the leader changes."""
        try:
            self.client.produce(log, value)
            return True
        except grpc.RpcError as error:
            info = stubs.Failure(error).info
            checks.true(bool(info) and info.reason in ("DISK_FULL", "OUTCOME_UNKNOWN", "NO_LEADER"), f"refusal: {error}")
            return False

    def write(self, log, segments):
        values = [self.value for _ in range(int(segments * 66))]
        for value in values:
            self.client.produce(log, value)
        return values

    def fill(self, log):
        """Writes until two servers are full."""
        def is_full():
            while self.accepts(log, self.value):
                pass
            return len(self.alarms("DISK_FULL")) >= 2
        checks.within(LONG, is_full, "writes are refused")

    def alarms(self, kind):
        status = log_pb2_grpc.ClusterStub(self.client.channel).GetStatus(log_pb2.GetStatusRequest(), timeout=30)
        return {alarm.server_id: alarm.message for alarm in status.alarms if alarm.kind == kind}

    def await_cleaning(self, node, waits_for="records to die or grow old"):
        """Returns when a server has done all that it can for the entries that it has applied now."""
        def status():
            return log_pb2_grpc.ClusterStub(Client(node).channel).GetStatus(log_pb2.GetStatusRequest(), timeout=LONG)
        applied = status().applied_index
        checks.within(LONG, lambda: (found := status()).cleaning_index >= applied and found.cleaning == f"waits for {waits_for}",
                      f"cleaning on {node.id} waits for {waits_for}")

    def stored(self, node):
        """The size of a server's segments and packs."""
        total = 0
        for path in [*node.data.glob("logs/*/*.store"), *node.data.glob("logs/*/*.pack")]:
            with contextlib.suppress(FileNotFoundError):
                total += path.stat().st_size
        return total / self.segment

    def expect_everywhere(self, log, values):
        def read(node):
            with contextlib.suppress(grpc.RpcError):
                return Client(node).read(log) == values
        for node in self.nodes:
            checks.within(LONG, lambda node=node: read(node), f"{node.id} has the records of {log}")

    def expect_healthy(self):
        self.cluster.client("cluster", "health", "--wait", "--timeout", "60s", timeout=90)
        checks.true(json.loads(self.cluster.client("-o", "json", "cluster", "verify"))["same"], "all have the same records")


def plain_cluster(workspace, count, flags):
    return clusters.Cluster(workspace, count, expected=count, flags=flags)


@contextlib.contextmanager
def small_disks(kind, segment, sizes, *flags, make=plain_cluster):
    """Yields `SmallDisks` that are not started. Afterwards, each server must stop cleanly and have a sound folder."""
    with servers.Workspace() as workspace:
        own = [] if segment == 64 * MIB else ["--storage-segment-bytes", str(segment)]
        cluster, mounts = make(workspace, len(sizes), [*own, *flags, *clusters.CALM]), []
        for node, size in zip(cluster.nodes, sizes, strict=True):
            folder, mib = workspace.path / f"disk{node.number}", size * segment // MIB
            mounts.append(ext4.Tmpfs(folder, mib) if kind == "tmpfs" else ext4.Ext4(folder, mib + 2, "-m", "0", "-N", "512"))
            mounts[-1].mount()
            node.data = folder / "data"
        try:
            yield SmallDisks(cluster, segment)
            for node in cluster.nodes:
                checks.equal(node.terminate(), 0, "exit code")
                command = [servers.program("distlogd"), "verify", node.data]
                found = subprocess.run(command, capture_output=True, text=True, timeout=90)
                checks.equal(found.returncode, 0, f"verify of {node.id}: {found.stdout}{found.stderr}")
        except BaseException:
            cluster.print_logs()
            raise
        finally:
            for node, mount in zip(cluster.nodes, mounts, strict=True):
                node.kill()
                mount.unmount()
