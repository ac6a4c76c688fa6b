"""After a restore or a recovery, nothing of the old cluster goes on unnoticed: neither its servers nor its clients.

    replaced_clusters.py [CHECK ...]
"""

import concurrent.futures
import contextlib
import shutil
import sys

import grpc
from distlog import DistlogError, adapters
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients import pythonlibrary
from harness.clients.logclient import Client
from harness.clients.pythonlibrary import raises, values
from harness.clients.readerprograms import alone, running
from harness.clients.stubs import expect
from harness.storage.offlinetools import confirm, distlogd

check = checks.Checks()


def replace_by_backup(node, backup, *flags):
    node.kill()
    shutil.rmtree(node.data)
    distlogd("restore", backup, "--data-dir", node.data, *flags)
    node.start()


@check
def workers_and_members_exit_with_the_cause(workspace):
    cluster, node = alone(workspace)
    with pythonlibrary.client(cluster, timeout=HANG) as client:
        client.create_queue("jobs")
        client.create_log("orders")
        cluster.client("backup", str(workspace.path / "backup"))
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(3) as pool:
        client = stack.enter_context(pythonlibrary.client(cluster, timeout=5))
        programs = [stack.enter_context(running(cluster, *words.split(), "--timeout", "5s"))
                    for words in ("queue work jobs --exec cat", "consume orders --group swift --follow")]
        loops = [pool.submit(client.queue("jobs").run, print), pool.submit(client.group("python", "orders").run, print),
                 pool.submit(lambda: list(client.consume(log="orders", cursor="c")))]
        within(HANG, lambda: [each.member_count for each in client.groups()] == [1, 1]
               and client.describe_queue("jobs").workers == 2 and client.cursors(log="orders"), "all have begun")
        replace_by_backup(node, workspace.path / "backup")
        equal([loop.exception(HANG).reason for loop in loops], ["CLUSTER_MISMATCH"] * 3, "Python's errors")
        for program in programs:
            errors = program.communicate(timeout=HANG)[1].decode()
            true(program.returncode == 78 and "cluster" in errors.splitlines()[-2], f"exit code {program.returncode}: {errors}")


@check
def the_client_of_celery_and_django_goes_on_with_the_restored_cluster(workspace):
    (cluster, node), root = alone(workspace), workspace.certificate("root")
    with adapters.shared_client(servers=node.address, ca=root.ca, cert=root.certificate, key=root.key, timeout=5) as client:
        adapters.add_job(client, "tasks", "kept")
        cluster.client("backup", str(workspace.path / "backup"))
        adapters.add_job(client, "tasks", "given up")
        replace_by_backup(node, workspace.path / "backup")
        raises(DistlogError, lambda: adapters.add_job(client, "tasks", "refused"), "CLUSTER_MISMATCH")
        adapters.add_job(client, "tasks", "new")
        equal(values(client, "tasks"), ["kept", "new"])


@check
def a_saved_position_notices_a_restore_and_a_new_log(workspace):
    cluster, node = alone(workspace)
    with pythonlibrary.client(cluster, timeout=HANG) as client:
        client.create_log("events", partitions=1)
        client.produce("kept", log="events")
        (early,) = client.batches(log="events", stop="end", position=None)
        cluster.client("backup", str(workspace.path / "backup"))
        client.produce("given", "up", log="events")
        (late,) = client.batches(log="events", stop="end", position=memoryview(early.position))
        equal([record.value for record in late], [b"given", b"up"])
    replace_by_backup(node, workspace.path / "backup")
    with pythonlibrary.client(cluster, timeout=HANG) as client:
        client.produce("a", "b", "c", log="events")
        raises(DistlogError, lambda: values(client, "events", position=late.position), "POSITION_MISMATCH")
        equal(values(client, "events", position=early.position), ["a", "b", "c"])
        client.update_log("events", partitions=2)
        client.produce("d", log="events@1")
        equal(values(client, "events", position=early.position), ["a", "b", "c", "d"], "the records of the grown topic")
        client.delete_log("events")
        client.create_log("events")
        client.produce("x", "y", log="events")
        raises(DistlogError, lambda: values(client, "events", position=early.position), "LOG_NOT_FOUND")
        raises(ValueError, lambda: values(client, "events", position=early.position[:-1]), "damaged")


@check
def the_lost_majority_does_not_vote_beside_its_recovered_survivor(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start().await_followers()
    cluster.client("produce", "before")
    cluster.await_same_end()
    survivor, *lost = cluster.nodes
    for node in cluster.nodes:
        node.kill()

    rehearsal = workspace.server(data="rehearsal")
    shutil.copytree(survivor.data, rehearsal.data, dirs_exist_ok=True)
    confirm("recover", rehearsal)
    rehearsal.start()
    cluster.start(lost).leader(HANG)
    for node in rehearsal, *lost:
        node.kill()

    confirm("recover", survivor)
    survivor.start()
    equal(Client(survivor).produce("", b"recovered").offset, 1)
    for node in lost:
        node.begin()
        within(HANG, lambda node=node: "a member was recovered as a new cluster" in node.log(), "the server says why it waits")
    survivor.kill()
    for node in lost:
        equal(expect(lambda node=node: Client(node).produce("", b"split"), grpc.StatusCode.UNAVAILABLE).info.reason, "NOT_READY")
        equal(node.terminate(), 0, "the exit code of a server that waits")
    survivor.start()
    for node in lost:
        node.flags = [*node.flags, "--join-ignore-recovery", "on"]
    cluster.start(lost).leader(HANG, among=lost)


if __name__ == "__main__":
    checks.give_up_after(400)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
