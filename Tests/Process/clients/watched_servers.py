"""`servers --watch` and the Python library's watch follow a restored copy of their cluster, and fail at another cluster.

    watched_servers.py [CHECK ...]
"""

import concurrent.futures
import contextlib
import json
import shutil
import subprocess
import sys
import types

import distlog
from distlog.admin.administration import _replaces
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true
from harness.storage.offlinetools import distlogd

check = checks.Checks()


@contextlib.contextmanager
def watches(node):
    """Yields the program, and a function that starts to wait for the library's next list. Both have got their first list."""
    root = node.cluster.root
    command = [servers.program("distlog-client"), "--servers", node.address, "--ca", root.ca, "--cert", root.certificate,
               "--key", root.key, "-o", "json", "servers", "--watch", "--timeout", "24h"]
    with (concurrent.futures.ThreadPoolExecutor() as threads,
          distlog.Client(node.address, ca=root.ca, cert=root.certificate, key=root.key, timeout=4 * HANG) as client,
          subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as program):
        try:
            lists = client.watch_servers()
            next(lists)
            checks.next_line(program.stdout, "the first list")
            yield program, lambda wanted: threads.submit(next, filter(wanted, lists))
        finally:
            program.kill()


@check
def a_watch_follows_a_copy_with_a_lower_term(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
    [node] = cluster.nodes

    def restore(backup):
        node.kill()
        shutil.rmtree(node.data)
        distlogd("restore", workspace.path / backup, "--data-dir", node.data, "--keep-cluster-id")
        node.start()

    # Each restore raises the term of its backup, so a copy of a copy has a higher one than any first copy.
    for backup in "first", "second":
        cluster.client("produce", backup)
        cluster.client("backup", str(workspace.path / backup))
        restore(backup)
    term = clusters.servers_of(node).term
    with watches(node) as (program, next_list):
        node.id = "node7"
        clusters.issue(workspace, node.id)
        restore("first")
        true(clusters.servers_of(node).term < term, "the copy has a lower term")
        while json.loads(checks.next_line(program.stdout, "the copy's list"))["leaderId"] != node.id:
            pass
        next_list(lambda found: found[0].id == node.id).result(HANG)


@check
def the_library_does_not_go_back_to_a_server_that_is_left_over_from_the_same_instance(_):
    copy, left_over = (types.SimpleNamespace(instance_id="a", term=term, version=1, leader_id=leader)
                       for term, leader in ((1_000, "node1"), (2_000, "")))
    equal([_replaces(copy, left_over), _replaces(left_over, copy)], [True, False])


@check
def a_watch_fails_after_a_recovery_and_after_a_new_installation(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
    node = cluster.leader()

    def recover():
        distlogd("recover", node.data, "--confirm", identity)

    for replace in recover, lambda: shutil.rmtree(node.data):
        identity = clusters.servers_of(node).cluster_id
        with watches(node) as (program, next_list):
            for each in cluster.up():
                each.kill()
            replace()
            node.expect, cluster.seeds = 1, [node.address]
            node.start()
            said = program.communicate(timeout=HANG)[1].decode()
            true(program.returncode and f"but this client uses cluster {identity}" in said, said)
            equal(next_list(lambda _: False).exception(HANG).reason, "CLUSTER_MISMATCH", "the library's error")


if __name__ == "__main__":
    checks.give_up_after(200)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
