"""Users and stored rules in backups, and on full disks. Needs a user namespace; without, the script prints NOT TRIED.

user_storage.py [CHECK ...]
"""

import errno
import shutil
import subprocess
import sys

from harness import checks, clusters, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.security import passwords
from harness.security.passwords import Administrator, User, reason, rule
from harness.storage import ext4, faults
from harness.storage.smalldisks import MIB, small_disks

check = checks.Checks()


@check
def a_restore_brings_back_a_deleted_user_and_says_so():
    with passwords.running(1) as cluster:
        node, backup = cluster.nodes[0], cluster.workspace.path / "backup"
        Administrator(node).create("shop", write="default")
        equal(node.terminate(), 0)
        node.start()
        User(node, "shop").produce("default", b"after a checkpoint")
        cluster.client("backup", str(backup))
        Administrator(node).delete("shop")
        equal(node.terminate(), 0)
        shutil.rmtree(node.data)
        done = subprocess.run([servers.program("distlogd"), "restore", backup, "--data-dir", node.data],
                              capture_output=True, text=True, timeout=HANG, check=True)
        true("revoked since work again" in done.stderr and "address in join.seeds" in done.stderr, done.stderr)
        node.start()
        equal(User(node, "shop").produce("default", b"restored").offset, 1)


@check
def a_recovery_brings_back_a_deleted_user_and_says_so():
    with passwords.running(3) as cluster:
        leader = cluster.leader()
        behind = next(node for node in cluster.nodes if node is not leader)
        Administrator(leader).create("shop", write="default")
        cluster_id = clusters.servers_of(behind).cluster_id
        behind.kill()
        with testclock.idle_time():
            Administrator(leader).delete("shop")
        for node in cluster.nodes:
            node.kill()
        done = subprocess.run([servers.program("distlogd"), "recover", behind.data, "--confirm", cluster_id],
                              capture_output=True, text=True, timeout=HANG, check=True)
        true("revoked since work again" in done.stderr, done.stderr)
        behind.start()
        true(b"shop" in cluster.client("user", "list", servers_at=behind.address), "the list shows the user")
        leader.begin()
        with testclock.idle_time():
            within(HANG, lambda: "after `distlogd recover`, the recovered one" in behind.log(), "the alarm's advice")


@check
def a_full_disk_refuses_a_grant_and_takes_a_revocation():
    with small_disks("tmpfs", MIB, (8,), make=passwords.cluster_of) as disks:
        disks.start()
        (node,) = disks.nodes
        Administrator(node).create("a", read="*")
        disks.stop_and_fill()
        disks.start()
        admin = Administrator(node)
        equal(reason(lambda: admin.grant(rule("user:a", "write"))), "DISK_FULL")
        admin.delete("a")
        equal(reason(User(node, "a").whoami), "PASSWORD_INVALID")


@check
def a_login_is_answered_while_the_leader_cannot_commit_its_first_entry():
    with passwords.running(1) as cluster:
        node = cluster.nodes[0]
        Administrator(node).create("shop", write="default")
        equal(node.terminate(), 0)
        disk = faults.Faults(cluster.workspace, node)
        disk.arm(faults.WRITE | faults.RESERVE | faults.RENAME, 1, errno.ENOSPC, lasting=True, only=".store")
        node.start()
        within(HANG, lambda: "DISK_FULL" in node.log(), "the alarm is raised")
        equal(reason(User(node, "shop").whoami), "NOT_READY")
        disk.disarm()
        within(HANG, lambda: reason(User(node, "shop").whoami) is None, "the user logs in")


@check
def a_server_whose_disk_hangs_forwards_no_write_with_a_replaced_password():
    with servers.Workspace() as workspace:
        cluster = passwords.cluster_of(workspace, 3, clusters.CALM)
        disks = {node: faults.Faults(workspace, node) for node in cluster.nodes}
        leader = cluster.start().await_followers().leader()
        hung, admin = next(node for node in cluster.nodes if node is not leader), Administrator(leader)
        admin.create("a", write="default")
        user = User(hung, "a")
        user.whoami()
        disks[hung]["delay"] = 1 << 60
        equal(list(admin.rotate("a", "new").unconfirmed), [hung.id])
        within(HANG, lambda: reason(lambda: user.produce("default", b"x")) == "NOT_READY", "the old password ends")
        disks[hung]["delay"] = 0
        within(HANG, lambda: reason(User(hung, "a", "new").whoami) is None, "the new one works")


@check
def a_revocation_reaches_a_follower_that_takes_no_entries():
    with small_disks("tmpfs", MIB, (8, 8, 8), make=passwords.cluster_of) as disks:
        disks.start()
        admin, full = Administrator(disks.nodes[0]), disks.nodes[2]
        admin.create("a")
        disks.cluster.await_followers()
        equal(full.terminate(), 0)
        disks.ballast[2].fill()
        user = User(full.start(), "a")
        within(HANG, lambda: reason(user.whoami) is None, "the user logs in")
        within(HANG, lambda: full.id in disks.alarms("DISK_FULL"), "the follower is full")
        admin.delete("a")
        within(HANG, lambda: reason(user.whoami) == "PASSWORD_INVALID", "the full follower refuses")


if __name__ == "__main__":
    if not ext4.inside_own_mounts(as_root=False):
        print("NOT TRIED: no tmpfs can be mounted here")
        sys.exit(0)
    checks.give_up_after(450)
    sys.exit(check.run(only=sys.argv[1:]))
