"""Each planned change, beside a voter that is full, hanging, slow or down, is refused or held, or fails no write.

    change_matrix.py [CHANGE_beside_FAULT ...]

Needs a user namespace, to mount a small disk; without, it prints NOT TRIED.
"""

# more:
# long:

import concurrent.futures
import contextlib
import signal
import sys
import threading

import grpc
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients.history import History
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage import ext4, faults, smalldisks

check = checks.Checks()
FOR_GOOD = 1 << 60
MILLISECOND = 1_000_000
HELD = "this server waits to stop, because the others would have no majority: "
IN_CI = ["stop_follower_beside_full", "transfer_beside_full", "transfer_to_sick_beside_full", "stop_follower_beside_idle_hang",
         "a_late_answer_of_the_leader_hides_no_idle_hang"]


class Scene:
    """A cluster with a leader, a `sick` follower, and at least one `healthy` one."""

    def __init__(self, workspace, stack, voters):
        flags = [*clusters.CALM, "--shutdown-hold", "1h", "--shutdown-drain", "2s", "--storage-segment-bytes", "1MiB",
                 "--storage-full", "16MiB", "--join-promote-after", "1h"]
        self.cluster = clusters.Cluster(workspace, voters, expected=voters, seeds=voters, flags=flags)
        self.leader, self.sick, self.healthy, *_ = self.cluster.nodes
        mount = ext4.Tmpfs(workspace.path / "disk", 64)
        mount.mount()
        stack.callback(mount.unmount)
        stack.callback(self.sick.kill)
        self.sick.data = mount.folder / self.sick.id
        self.sick.flags = [*self.sick.flags, "--raft-slow-disk-timeout", "4s"]
        self.disks = {node: faults.Faults(workspace, node) for node in self.cluster.nodes}
        self.producer = clusters.Producer(self.cluster, "writer", History())
        stack.callback(self.producer.close)
        self.why = None  # how refusals describe the sick server; None if it is fit

    def start(self):
        self.cluster.start().await_followers()
        self.cluster.client("cluster", "health", "--wait", "--lag", "0")
        self.cluster.client("cluster", "transfer", self.leader.id)
        self.cluster.await_followers()
        self.producer.produce()
        self.cluster.await_same_end()

    def await_alarm(self, kind):
        def is_raised():
            self.producer.produce()
            status = rpc.ClusterStub(Client(self.leader).channel).GetStatus(pb.GetStatusRequest(), timeout=HANG)
            return (self.sick.id, kind) in {(alarm.server_id, alarm.kind) for alarm in status.alarms}
        within(HANG, is_raised, f"{self.sick.id} raises {kind}")

    def command(self, *words, is_refused=False):
        says = f"{self.sick.id} {self.why}".strip() if is_refused else ""
        known = ",".join(node.address for node in self.cluster.nodes if node is not self.sick)
        self.cluster.client("cluster", *words, code=12 if is_refused else 0, says=says, servers_at=known)

    def stop(self, node, is_held=False):
        node.signal()
        within(HANG, lambda: HELD in node.log() or node.process.poll() is not None, f"{node.id} stops, or says why it waits")
        if is_held:
            true(f"{HELD}{self.sick.id} {self.why}".strip() in node.log(), f"{node.id} is not held: {node.log()[-400:]}")
        else:
            within(HANG, lambda: node.process.poll() is not None, f"{node.id} stops")
            equal(node.wait(), 0, "exit code")

    @contextlib.contextmanager
    def writing(self):
        ended = threading.Event()

        def write():
            while not ended.is_set():
                self.producer.produce()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write)
            try:
                yield
            finally:
                ended.set()
            writer.result()


def full(scene):
    """It still stores the leader's entries, and sooner than the followers with free space."""
    smalldisks.FullDisk(scene.sick.data.parent).fill(leaving=6 * smalldisks.MIB)
    scene.await_alarm("DISK_FULL")
    for node in set(scene.disks) - {scene.leader, scene.sick}:
        scene.disks[node]["delay"] = 10 * MILLISECOND
    scene.why = "has a full disk"


def hang(scene):
    scene.disks[scene.sick]["delay"] = FOR_GOOD
    scene.await_alarm("SLOW_DISK")
    scene.why = "waits for a disk that hangs"


def idle_hang(scene):
    """Nothing is written until the change, so no server knows of it. The words depend on whether it has noticed by then."""
    scene.disks[scene.sick]["delay"] = FOR_GOOD
    scene.why = ""


def slow(scene):
    scene.disks[scene.sick]["delay"] = 100 * MILLISECOND


def down(scene):
    scene.sick.kill()
    scene.why = ""


def transfer(scene):
    scene.command("transfer")


def transfer_to_healthy(scene):
    scene.command("transfer", scene.healthy.id)


def transfer_to_sick(scene):
    scene.command("transfer", scene.sick.id, is_refused=scene.why is not None)


def stop_follower(scene):
    scene.stop(scene.healthy, is_held=scene.why is not None)


def stop_leader(scene):
    scene.stop(scene.leader, is_held=scene.why is not None)


def stop_leader_of_five(scene):
    term = clusters.servers_of(scene.leader).term
    scene.stop(scene.leader)
    equal(clusters.servers_of(scene.cluster.leader()).term, term + 1, "the term after one election")


def remove_follower(scene):
    scene.command("remove", scene.healthy.id, "--yes", is_refused=scene.why is not None)


def remove_leader(scene):
    scene.producer.also_retried.add("NOT_MEMBER")  # it only sends the client to another server
    scene.command("remove", scene.leader.id, "--yes", is_refused=scene.why is not None)


def remove_sick(scene):
    scene.command("remove", scene.sick.id, "--yes")


def add_voter(scene):
    new = scene.cluster.another().start()

    def is_voter():
        with contextlib.suppress(grpc.RpcError):
            rpc.ClusterStub(Client(scene.leader).channel).PromoteServer(pb.PromoteServerRequest(id=new.id), timeout=HANG)
            return True
    within(HANG, is_voter, f"{new.id} has caught up, and is promoted")


def cell(change, fault):
    def run(workspace):
        with contextlib.ExitStack() as stack:
            scene = Scene(workspace, stack, voters=5 if change is stop_leader_of_five else 3)
            stack.callback(scene.disks[scene.sick].__setitem__, "delay", 0)
            scene.start()
            fault(scene)
            with contextlib.nullcontext() if fault is idle_hang else scene.writing():
                change(scene)
            for _ in range(5):
                scene.producer.produce()
            true("OUTCOME_UNKNOWN" not in scene.producer.refusals, f"writes have failed: {scene.producer.refusals}")
            leader = clusters.servers_of(next(node for node in scene.cluster.nodes if node.address == scene.producer.target))
            true(scene.why is None or leader.leader_id != scene.sick.id, "the sick server leads")
    run.__name__ = f"{change.__name__}_beside_{fault.__name__}"
    return run


for each_fault in full, hang, idle_hang, slow, down:
    for each_change in (transfer, transfer_to_healthy, transfer_to_sick, stop_follower, stop_leader, stop_leader_of_five,
                        remove_follower, remove_leader, remove_sick, add_voter):
        check(cell(each_change, each_fault))


@check
def a_late_answer_of_the_leader_hides_no_idle_hang(workspace):
    cluster = clusters.Cluster(workspace, flags=["--raft-slow-disk-timeout", "1h"])
    stopping = cluster.nodes[0]
    stopping.flags = [*stopping.flags, "--shutdown-hold", "1h"]
    disks = {node: faults.Faults(workspace, node) for node in cluster.nodes[1:]}
    leader = cluster.start_without_timeouts().await_followers().leader()
    sick = next(node for node in disks if node is not leader)
    cluster.client("produce", "x")
    cluster.await_same_end()
    disks[sick]["delay"] = FOR_GOOD
    leader.freeze()
    stopping.signal()
    within(HANG, lambda: HELD in stopping.log(), "it waits for the leader")
    leader.signal(signal.SIGCONT)

    def waits_for_the_sick_one():
        true(stopping.process.poll() is None, "it has stopped")
        status = rpc.ClusterStub(Client(leader).channel).GetStatus(pb.GetStatusRequest(), timeout=HANG)
        return any(f"{HELD}{sick.id} is catching up" in alarm.message and leader.id not in alarm.message
                   for alarm in status.alarms)
    within(HANG, waits_for_the_sick_one, f"it waits for {sick.id}")
    disks[sick]["delay"] = 0
    equal(stopping.wait(), 0, "exit code")


if __name__ == "__main__":
    if not ext4.inside_own_mounts(as_root=False):
        print("NOT TRIED: no tmpfs can be mounted here")
        sys.exit(0)
    checks.give_up_after(checks.scaled(120, 1200))
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:] or checks.scaled(IN_CI, [])))
