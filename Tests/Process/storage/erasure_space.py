"""An erasure on three servers with full disks. Needs a user namespace; without, the script prints NOT TRIED.

    erasure_space.py [CHECK ...]
"""

# ci:

import sys

from harness import checks, maintenance
from harness.checks import equal, within
from harness.clients.erasing import await_finish, await_pending, erase, event, expect_on, pending, secret, stored, write
from harness.clients.logclient import Client
from harness.storage import ext4
from harness.storage.packfiles import status_of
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
        disks.cluster.await_followers()
        # Under running servers, the disks would get full at different entries, and one server could stay behind.
        disks.stop_and_fill()
        disks.start()
        disks.fill("people")
        client = disks.client
        kept = stored(client, "people")[1:]
        expect_on(disks.nodes, WORDS, present=True)
        answer = erase(client, "people", keys=WORDS[:1], now=True)
        equal((answer.records, list(answer.unconfirmed)), (1, []))
        await_finish(client)
        expect_on(disks.nodes, WORDS, present=False)
        equal(stored(client, "people"), kept)


def restart_without_space(disks):
    """The last server loses its reserve, and has too little space for a copy of its segment."""
    node = disks.nodes[-1]
    equal(node.terminate(), 0, "exit code")
    for path in node.data.glob("logs/*/reserve*"):
        path.unlink()
    disks.ballast[-1].fill(leaving=MIB // 2)
    node.start()


def finish_with_space(disks):
    disks.ballast[-1].free()
    await_finish(disks.client)
    expect_on(disks.nodes, WORDS, present=False)


@check
def a_sweep_says_how_much_space_it_lacks():
    with small_disks("tmpfs", MIB, (16, 16, 16)) as disks:
        start_with_records(disks)
        client, leader, node = disks.client, disks.nodes[0], disks.nodes[-1]
        with maintenance.paused([node]):
            erasure = erase(client, "people", keys=WORDS[:1], now=True).erasure
            await_pending(client, erasure, node.id, "has yet to begin")
            index = status_of(leader).applied_index
            within(60, lambda: status_of(node).applied_index >= index, "the server knows of the sweep")
            restart_without_space(disks)
        await_pending(client, erasure, node.id, "lacks disk space: free")
        finish_with_space(disks)


@check
def a_server_without_space_for_the_entries_says_so():
    with small_disks("tmpfs", MIB, (16, 16, 16)) as disks:
        start_with_records(disks)
        client, leader, node = disks.client, disks.nodes[0], disks.nodes[-1]
        disks.cluster.await_followers()
        restart_without_space(disks)
        # The leader sends entries until it has the server's report of its space. That comes with the answer to a heartbeat,
        # and so before the question of this linearizable read.
        disks.cluster.await_followers()
        Client(node).read("people")
        answer = erase(client, "people", keys=WORDS[:1], now=True)
        equal(list(answer.unconfirmed), [node.id])
        causes = {leader.id: "1 file is left, and a follower has yet to get its entries",
                  node.id: "has yet to begin, and lacks disk space"}
        within(60, lambda: pending(client, answer.erasure) == causes, "both servers name their cause")
        finish_with_space(disks)


if __name__ == "__main__":
    if not ext4.inside_own_mounts(as_root=False):
        print("NOT TRIED: no tmpfs can be mounted here")
        sys.exit(0)
    checks.give_up_after(300)
    sys.exit(check.run(only=sys.argv[1:]))
