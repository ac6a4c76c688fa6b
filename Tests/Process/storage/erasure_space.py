"""An erasure on three servers with full disks. Needs a user namespace; without, the script prints NOT TRIED.

    erasure_space.py [CHECK ...]
"""

# ci:

import sys

from harness import checks
from harness.checks import equal
from harness.clients.erasing import await_finish, await_pending, erase, event, expect_on, secret, stored, write
from harness.storage import ext4
from harness.storage.smalldisks import MIB, small_disks

check = checks.Checks()
WORDS = [secret("key"), secret("value")]


def start_with_records(disks):
    disks.start()
    disks.client.create("people")
    write(disks.client, "people", event(*WORDS), event(b"bob", b"1"))
    disks.write("people", 0.8)


@check
def full_disks_accept_an_erasure_and_sweep_with_their_reserve():
    with small_disks("tmpfs", MIB, (16, 16, 16)) as disks:
        start_with_records(disks)
        for ballast in disks.ballast:
            ballast.fill()
        disks.fill("people")
        client = disks.client
        kept = stored(client, "people")[1:]
        expect_on(disks.nodes, WORDS, present=True)
        answer = erase(client, "people", keys=WORDS[:1], now=True)
        equal((answer.records, list(answer.unconfirmed)), (1, []))
        await_finish(client)
        expect_on(disks.nodes, WORDS, present=False)
        equal(stored(client, "people"), kept)


@check
def a_sweep_says_that_it_lacks_space():
    with small_disks("tmpfs", MIB, (16, 16, 16)) as disks:
        start_with_records(disks)
        client, node, ballast = disks.client, disks.nodes[2], disks.ballast[2]
        disks.await_cleaning(node)
        equal(node.terminate(), 0, "exit code")
        for path in node.data.glob("logs/*/reserve*"):
            path.unlink()
        ballast.fill(leaving=MIB // 2)
        node.start()
        await_pending(client, erase(client, "people", keys=WORDS[:1], now=True).erasure, node.id, "lacks disk space")
        ballast.free()
        await_finish(client)
        expect_on(disks.nodes, WORDS, present=False)


if __name__ == "__main__":
    if not ext4.inside_own_mounts(as_root=False):
        print("NOT TRIED: no tmpfs can be mounted here")
        sys.exit(0)
    checks.give_up_after(300)
    sys.exit(check.run(only=sys.argv[1:]))
