"""A server that joins with an old revocation list revives no certificate. Usage: revocation_joins.py [check...]"""

import pathlib
import signal
import sys

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.operations import sites
from harness.security.authority import replace
from harness.security.revoking import answer, await_copy, cert, pair, refuses_alice, revoke

check = checks.Checks()
ONE_VOTER = ["--join-voters", "1"]


def two_lists(workspace: servers.Workspace) -> tuple[pathlib.Path, pathlib.Path]:
    """An old list, and a new one that revokes alice."""
    cert(workspace, "create", "alice", "--client")
    old, new = workspace.path / "old.crl", workspace.path / "new.crl"
    old.write_bytes(revoke(workspace, "--renew"))
    new.write_bytes(revoke(workspace, "alice"))
    return old, new


def await_admission(*nodes: clusters.Node) -> None:
    def admit_root() -> bool:
        true(all(answer(node, "alice") != "OK" for node in nodes), "alice is back")
        return all(answer(node, "root") == "OK" for node in nodes)
    within(60, admit_root, "they admit clients")
    true(all(map(refuses_alice, nodes)), "alice is back")


def join_unable_to_reload(cluster: clusters.Cluster, nodes: list[clusters.Node], file: pathlib.Path) -> None:
    """Damages their list after their start. Returns when they are members, and have failed to take a newer one."""
    seed = cluster.nodes[0]
    seed.freeze()
    for node in nodes:
        node.begin()
    within(60, lambda: all("waiting to join" in node.log() for node in nodes), "they have read their files")
    replace(file, b"damaged")
    seed.signal(signal.SIGCONT)
    for node in nodes:
        node.await_ready()
    for words in "a member of the cluster now", "certificates were not reloaded":
        within(60, lambda words=words: all(words in node.log() for node in nodes), words)


@check
def a_server_with_an_empty_disk_admits_no_client_until_it_has_the_lists_of_the_leader(workspace: servers.Workspace) -> None:
    old, new = two_lists(workspace)
    old_list = old.read_bytes()
    cluster = pair(workspace, ["--tls-crl", new, *ONE_VOTER], ONE_VOTER).await_followers()
    first, without_list = cluster.nodes
    # The seed tells it of the cluster. The only server with the list answers when this check lets it.
    cluster.seeds = [without_list.address]
    added = cluster.another()
    added.flags = [*clusters.CALM, *ONE_VOTER, "--tls-crl", str(old), "--tls-reload", "0s"]

    def admits_nobody(when: str) -> None:
        equal([answer(added, "alice"), answer(added, "root"), answer(added, "root", writes=True)], ["NOT_READY"] * 3, when)
    first.freeze()
    cluster.start([added])
    admits_nobody("before it has joined")
    replace(old, b"damaged")  # no reload succeeds, so it joins without the list
    first.signal(signal.SIGCONT)
    within(60, lambda: "a member of the cluster now" in added.log(), "it joins")
    admits_nobody("as a member")
    equal(added.terminate(), 0)
    sites.run("distlogd", "verify", added.data)
    replace(old, old_list)
    first.freeze()
    cluster.start([added])
    admits_nobody("after a restart")
    first.signal(signal.SIGCONT)
    await_admission(added)
    cluster.client("produce", "x", servers_at=added.address)
    with testclock.hurried(20):
        within(300, lambda: "old.crl is behind" in added.log(), "the alarm names the file")
    await_copy(added, new.read_bytes())
    for node in cluster.nodes:
        node.kill()
    cluster.start([added])
    true(refuses_alice(added), "alice is back while no other server runs")
    equal(answer(added, "root"), "OK", "a restart with data needs no leader")


@check
def a_server_that_admits_no_client_gets_no_vote(workspace: servers.Workspace) -> None:
    old, new = two_lists(workspace)
    old_list, flags = old.read_bytes(), [*clusters.CALM, "--join-promote-after", "1s", "--tls-reload", "0s"]
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1, flags=[*flags, "--tls-crl", str(new)]).start()
    first, added = cluster.nodes[0], [cluster.another(), cluster.another()]
    for node in added:
        node.flags = [*flags, "--tls-crl", str(old)]
    join_unable_to_reload(cluster, added, old)

    def have_the_log() -> bool:
        status = first.call(lambda channel: log_pb2_grpc.ClusterStub(channel).GetStatus(
            log_pb2.GetStatusRequest(), timeout=checks.HANG))
        return (sorted(replica.unfit for replica in status.replicas) == ["", *["is catching up with the leader"] * 2]
                and len({replica.applied_index for replica in status.replicas}) == 1)

    def voters() -> int:
        return sum(server.role == log_pb2.SERVER_ROLE_VOTER for server in clusters.servers_of(first).servers)
    within(60, have_the_log, "they have the whole log, and are unfit")
    testclock.sleep(2)  # longer than join.promoteAfter
    cluster.client("cluster", "promote", added[0].id, servers_at=first.address, code=12)
    cluster.client("cluster", "transfer", added[0].id, servers_at=first.address, code=1, says="is a learner")
    equal([voters(), *(answer(node, "alice") for node in added)], [1, "NOT_READY", "NOT_READY"])
    cluster.client("produce", "x", servers_at=first.address)
    replace(old, old_list)
    await_admission(*added)
    within(60, lambda: voters() == 3, "they get votes")


@check
def voters_that_both_wait_do_not_release_each_other(workspace: servers.Workspace) -> None:
    old, new = two_lists(workspace)
    cluster = clusters.Cluster(workspace, flags=[*clusters.CALM, "--tls-crl", str(new)]).start().await_followers()
    first, *others = cluster.nodes
    for node in cluster.nodes:
        await_copy(node, new.read_bytes())
    for node in cluster.nodes:
        node.kill()
    # As after a crash before their first copy was stored.
    for node in others:
        (node.data / "revocations.pem").unlink()
        (node.data / "awaits-revocations").touch()
        node.flags = [*clusters.CALM, "--tls-crl", str(old)]
    cluster.start(others)
    within(60, lambda: any("this server leads" in node.log() for node in others), "one of them leads")
    testclock.sleep(1)  # ten rounds of questions
    equal([answer(node, "alice") for node in others], ["NOT_READY"] * 2)
    cluster.start([first])
    await_admission(*others)


@check
def a_leader_that_admits_no_client_hands_over(workspace: servers.Workspace) -> None:
    old, new = two_lists(workspace)
    old_list = old.read_bytes()
    cluster = clusters.Cluster(workspace, flags=[*clusters.CALM, "--tls-crl", str(new)]).start().await_followers()
    waiting, fit, down = cluster.nodes
    cluster.lead(waiting)
    for node in waiting, fit:
        await_copy(node, new.read_bytes())
    for node in down, fit:
        node.kill()
    equal(waiting.terminate(), 0)  # so its log is the longest
    # As after a crash before its first copy was stored. Only this server campaigns.
    (waiting.data / "revocations.pem").unlink()
    (waiting.data / "awaits-revocations").touch()
    waiting.flags = [*clusters.CALM, "--tls-crl", str(old), "--tls-reload", "0s"]
    fit.flags = [*clusters.NO_TIMEOUTS, "--tls-crl", str(new)]
    cluster.start([waiting])
    replace(old, b"damaged")
    cluster.start([fit])
    equal(cluster.leader(within=60).id, fit.id, "the leader")
    equal([answer(fit, "root", writes=True), answer(waiting, "alice")], ["OK", "NOT_READY"])
    replace(old, old_list)
    await_admission(waiting)


@check
def the_list_of_a_follower_counts_if_the_leader_has_none(workspace: servers.Workspace) -> None:
    old, new = two_lists(workspace)
    old_list = old.read_bytes()
    cluster = pair(workspace, ONE_VOTER, ["--tls-crl", new, *ONE_VOTER])
    await_admission(cluster.nodes[1])
    added = cluster.another()
    added.flags = [*clusters.CALM, *ONE_VOTER, "--tls-crl", str(old), "--tls-reload", "0s"]
    join_unable_to_reload(cluster, [added], old)
    equal(answer(added, "alice"), "NOT_READY")
    replace(old, old_list)
    await_admission(added)


@check
def a_mark_that_a_crash_has_left_beside_the_copy_is_removed(workspace: servers.Workspace) -> None:
    _, new = two_lists(workspace)
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1, flags=["--tls-crl", str(new)]).start()
    node = cluster.nodes[0]
    await_copy(node, new.read_bytes())
    node.kill()
    mark = node.data / "awaits-revocations"
    mark.touch()
    cluster.start()
    within(30, lambda: not mark.exists(), "the mark is removed")


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
