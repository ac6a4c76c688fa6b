"""Users and stored rules in backups, and on full disks. Needs a user namespace; without, the script prints NOT TRIED.

user_storage.py [CHECK ...]
"""

import pathlib
import shutil
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Python"))

import checks
import ext4
import passwords
import servers
from checks import HANG, equal, true, within
from passwords import Administrator, User, reason, rule
from smalldisks import MIB, small_disks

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
        true("revoked since work again" in done.stderr, done.stderr)
        node.start()
        equal(User(node, "shop").produce("default", b"restored").offset, 1)


@check
def revocations_work_on_full_disks():
    with small_disks("tmpfs", MIB, (8, 8, 8), make=passwords.cluster_of) as disks:
        disks.start()
        admin = Administrator(disks.nodes[1])
        for name in ("a", "b", "c"):
            admin.create(name, read="*")
        disks.fill("default")
        for ballast in disks.ballast:
            ballast.fill()
        within(HANG, lambda: reason(lambda: admin.grant(rule("user:a", "write"))) == "DISK_FULL", "a grant is refused")
        admin.delete("a")
        admin.rotate("b", "new")
        admin.grant(rule("user:c", "read", "default", denies=True))
        for node in disks.nodes:
            def refusals(node=node):
                return [reason(lambda name=name: User(node, name).read("default")) for name in ("a", "b", "c")]
            within(HANG, lambda: refusals() == ["PASSWORD_INVALID", "PASSWORD_INVALID", "ACL_DENIED"], f"{node.id} refuses")
        for ballast in disks.ballast:
            ballast.free()


@check
def a_revocation_reaches_a_follower_that_takes_no_entries():
    with small_disks("tmpfs", MIB, (40, 40, 8), make=passwords.cluster_of) as disks:
        disks.start()
        admin, user = Administrator(disks.nodes[0]), User(disks.nodes[2], "a")
        admin.create("a")
        user.whoami()
        disks.write("default", 10)
        admin.delete("a")
        within(HANG, lambda: reason(user.whoami) == "PASSWORD_INVALID", "the full follower refuses")


if __name__ == "__main__":
    if not ext4.inside_own_mounts(as_root=False):
        print("NOT TRIED: no tmpfs can be mounted here")
        sys.exit(0)
    checks.give_up_after(450)
    sys.exit(check.run(only=sys.argv[1:]))
