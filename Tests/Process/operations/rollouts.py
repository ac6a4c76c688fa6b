"""What a supervisor such as Kubernetes needs to restart servers without taking the majority.

    rollouts.py [CHECK ...]
"""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys

from harness import checks, clusters, servers, testclock
from harness.bucket import buckets
from harness.checks import HANG, equal, true, within
from harness.operations import healthports

check = checks.Checks()
HELD = "this server waits to stop, because the others would have no majority: "


def start(workspace, *flags):
    cluster = healthports.cluster(workspace, "--shutdown-hold", "1h", *flags).start()
    cluster.leader()
    return cluster.await_followers()


def hold(node, why):
    earlier = len(node.log())
    node.signal()
    within(HANG, lambda: HELD + why in node.log()[earlier:], f"{node.id} says why it waits")


def exit_code(node):
    within(HANG, lambda: node.process.poll() is not None, f"{node.id} stops")
    return node.wait()


@check
def a_server_serves_on_until_the_one_that_is_down_is_back(workspace):
    cluster = start(workspace, "--shutdown-drain", "0s")
    down, _, held = cluster.nodes
    down.kill()
    cluster.leader()
    hold(held, "node1 does not answer")
    with testclock.hurried(4):
        testclock.sleep(11)  # the deadline of a stop
    cluster.leader()
    cluster.client("produce", "during the hold")
    true(b"STOP_HELD" in cluster.read_past_faults("cluster", "health", code=10), "health names the held server")
    held.signal(signal.SIGHUP)
    within(HANG, lambda: "certificates were reloaded" in held.log(), "a held server reloads")
    true("draining" not in held.log(), "it has begun to stop")
    down.start()
    equal(exit_code(held), 0, "exit code")
    found = within(HANG, lambda: clusters.read_all(down), "the server that was down learns of the commit")
    equal([value for _, value in found], [b"during the hold"], "its records")


@check
def of_two_servers_that_are_to_stop_at_once_one_waits_and_a_whole_cluster_stops(workspace):
    cluster = start(workspace)
    last, *both = cluster.nodes
    for node in both:
        node.signal()
    held = within(HANG, lambda: len(cluster.up()) == 2 and next((node for node in cluster.up() if HELD in node.log()), None),
                  "one has stopped, and one waits")
    cluster.leader()
    cluster.client("produce", "with two")
    last.signal()
    equal([exit_code(node) for node in (held, last)], [0, 0], "exit codes")
    cluster.start().leader()
    for node in cluster.nodes:
        node.signal()
    equal([exit_code(node) for node in cluster.nodes], [0, 0, 0], "exit codes")


@check
def a_hold_ends_at_its_limit_and_without_a_majority_to_keep(workspace):
    cluster = healthports.cluster(workspace, "--shutdown-hold", "1h")
    down, brief, last = cluster.nodes
    brief.flags = [*brief.flags, "--shutdown-hold", "4s"]
    cluster.start().leader()
    down.kill()
    cluster.leader()
    brief.signal()
    equal(exit_code(brief), 0, "exit code after the limit")
    last.signal()
    equal(exit_code(last), 0, "exit code of the last server")


@check
def a_server_that_finds_no_leader_to_remove_it_stops_in_time(workspace):
    cluster = clusters.Cluster(workspace).start()
    node = cluster.leader()
    for each in cluster.nodes:
        each.kill()
    with contextlib.ExitStack() as stack:
        # Each takes a second of a search for the leader.
        silent = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(25)]
        cluster.seeds += [f"127.0.0.1:{each.getsockname()[1]}" for each in silent]
        node.expect, node.flags = 0, [*node.flags, "--shutdown-leave", "on", "--shutdown-drain", "10s"]
        node.start()
        node.signal()
        equal(exit_code(node), 0, "exit code")
    true("no leader has answered in time" in node.log(), node.log())


@check
def no_voter_can_go_until_the_server_that_replaces_one_votes(workspace):
    cluster = start(workspace, "--join-promote-after", "1h")
    new, _, voter = cluster.nodes
    new.kill()
    shutil.rmtree(new.data)
    cluster.leader()
    cluster.client("cluster", "remove", new.id, "--yes")
    new.start()
    within(HANG, lambda: "[+]log ok\n[-]member: a learner" in healthports.why(new), "it has caught up, and is not ready")
    hold(voter, "node1 has no vote yet")
    cluster.client("cluster", "promote", new.id)
    within(HANG, lambda: healthports.page(new, "/readyz")[0] == 200, "it is ready")
    equal(exit_code(voter), 0, "exit code")

    extra = cluster.another()
    [extra.health] = clusters.free_ports(1)
    extra.flags = [*extra.flags, "--listen-health", f"127.0.0.1:{extra.health}"]
    voter.start()
    extra.start()
    within(HANG, lambda: healthports.page(extra, "/readyz")[0] == 200, "a learner beside three voters is ready")


@check
def a_server_that_the_leader_does_not_reach_after_a_restart_gives_advice_only_if_that_lasts(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
    leader = cluster.leader()
    moved = next(node for node in cluster.nodes if node is not leader)
    moved.terminate()
    # As with a cached name, the others call where it was.
    moved.flags = [*moved.flags, "--advertise-rpc", moved.address]
    [moved.port] = [moved.fixed_port] = clusters.free_ports(1)
    moved.start()
    with testclock.hurried(16):
        within(60, lambda: "check the network" in moved.log(), "it gives advice")
    before, _, advice = moved.log().partition("the leader has not reached this server for a minute")
    true("does not reach this server yet" in before and "no contact with the cluster's leader" in before, before)
    true("check the network" in advice and "check the network" not in before and "refuses this server" not in before, before)
    losses = [line for line in leader.log().splitlines() if "another server is lost" in line and "nothing listens" in line]
    true(losses and not any("?" in line for line in losses), losses)


@check
def settings_can_be_checked_while_the_store_is_down(workspace):
    key = workspace.path / "credentials"
    key.write_text(buckets.credentials_text())
    key.chmod(0o600)
    command = workspace.server("--bucket-url", f"http://127.0.0.1:{clusters.free_ports(1)[0]}/logs/a").command()
    command[command.index("serve")] = "check"
    for flags, variables, code in (
            (["--skip-bucket", "--bucket-credentials", key], {}, 0),
            (["--skip-bucket", "--bucket-interval", "soon"], {}, 78),
            (["--skip-bucket", "--bucket-credentials", workspace.certificate("root").ca], {}, 78),
            (["--bucket-credentials", key], {"DISTLOG_CHECK_SKIP_BUCKET": "1"}, 0)):
        done = subprocess.run([*command, *flags], env=os.environ | variables, capture_output=True, text=True, timeout=HANG)
        equal(done.returncode, code, f"exit code with {flags}: {done.stderr}")
        true("is no setting" not in done.stderr, done.stderr)


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
