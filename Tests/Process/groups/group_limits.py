"""Consumer groups at the limits of a subject's rights and shares.

group_limits.py [CHECK ...]
"""

import contextlib
import signal
import sys
import time

import grpc
from grpc import StatusCode as Code
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.operations.observations import HEALTH, samples, value
from harness.security.issuers import Key, key_set, who
from harness.storage.offlinetools import single
from harness.workers.groupcalls import CREATING, Group, fenced, policy, refused, step

check = checks.Checks()


@check
def a_group_and_its_dead_letter_log_are_refused_together(workspace):
    cluster, node, client = single(workspace, "--limits-logs-per-subject", "1", "--limits-groups-per-subject", "1")

    def at_limit(resource, name, method, **fields):
        config = {"logs": ["default"], "dead_letter_log": "failed", "max_attempts": 9}
        error = expect(lambda: Group(client, name).call(method, config=config, **fields), Code.RESOURCE_EXHAUSTED)
        equal((error.info.reason, error.info.metadata["resource"]), ("SUBJECT_LIMIT", resource))

    client.create("only")
    group = Group(client)
    for method in "CreateGroup", "JoinGroup":
        at_limit("logs", "g", method)
        refused(group.show, "GROUP_NOT_FOUND", Code.NOT_FOUND)
    group.call("JoinGroup", config={"logs": ["default"], "session_ms": 600_000}, member_name="w")
    before = group.show()
    at_limit("logs", "g", "JoinGroup", member_name="w")
    equal(group.show(), before)
    client.delete("only")
    at_limit("groups", "second", "JoinGroup")
    group.call("CreateGroup", config={"dead_letter_log": "unused"}, if_not_exists=True)
    equal(client.names()[0], ["default"])
    group.join(dead_letter_log="failed")
    node.kill()
    client = Client(cluster.start().leader(HANG))
    refused(lambda: client.create("more"), "SUBJECT_LIMIT", Code.RESOURCE_EXHAUSTED)
    equal(client.names()[0], ["default", "failed"])


@check
def a_denied_cursor_under_a_prefix_cannot_be_moved_by_a_group(workspace):
    rules = "*, group", "*, consume", "*, cursor", "in-secret, cursor, deny", "in-x*, cursor, deny", "default, cursor, deny"
    _, node, root = single(workspace, *CREATING, *policy(workspace, "nobody", *rules))
    user = Client(node, "nobody")

    def denied(call, log):
        details = expect(call, Code.PERMISSION_DENIED).info.metadata
        equal((details["action"], details["object"]), ("cursor", log))

    Group(root, "d").join("def*")
    denied(Group(user, "d").join, "default")
    root.produce("in-secretary", b"x")
    group = Group(user).join("in-*", slots=1)
    for log in "in-secret", "in-xy":
        root.produce(log, b"x")
        denied(lambda: group.move(group.show().end_position), log)
        for method in "JoinGroup", "CreateGroup", "ResetGroup", "SkipGroupRecord", "DeleteGroup":
            denied(lambda method=method: group.call(method), log)
        root.delete(log)
    other = Group(root)
    other.own = group.own
    fenced(other.beat)
    fenced(lambda: other.move(group.show().end_position))
    other.call("LeaveGroup", member_id=group.own.member_id)
    group.move(group.show().end_position)
    equal(group.show().lag, 0)


@check
def a_waiting_change_is_refused_once_its_token_is(workspace):
    key, keys = Key("old"), workspace.path / "keys.json"
    keys.write_text(key_set(key))
    flags = ["--auth-jwt-jwks", str(keys), "--auth-jwt-issuer", "idp", "--auth-jwt-audience", "log"]
    cluster = clusters.Cluster(workspace, flags=flags + policy(workspace, "token:alice", "*, group", "*, consume", "*, cursor"))
    cluster.start_without_timeouts()
    leader, token = cluster.leader(HANG), key.token()
    followers = [node for node in cluster.nodes if node is not leader]
    options = {"metadata": [("authorization", f"Bearer {token}")], "timeout": HANG}
    far, near = Client(followers[0], "nobody"), Client(leader, "nobody")
    Group(far).stub.JoinGroup(pb.JoinGroupRequest(group="g", config={"logs": ["default"], "session_ms": 600_000}), **options)
    for node in followers:
        node.freeze()
    deletion = Group(near).stub.DeleteGroup.future(pb.DeleteGroupRequest(group="g"), **options)
    rpc.AccessStub(near.channel).WhoAmI(pb.WhoAmIRequest(), **options)
    keys.write_text(key_set(Key("new")))
    leader.signal(signal.SIGHUP)
    within(HANG, lambda: who(leader, token) == "UNAUTHENTICATED", "the key is withdrawn")
    for node in followers:
        node.signal(signal.SIGCONT)
    true(deletion.code() != Code.OK, "the deletion is refused")
    equal([member.subject for member in Group(Client(leader)).show().members], ["token:alice"])


@check
def the_rate_limit_counts_what_is_written(workspace):
    _, node, client = single(workspace, *CREATING, *HEALTH)
    client.produce("in", b"x")
    began = time.monotonic()
    group = Group(client).join("in", slots=1024)
    for _ in range(250):
        group.call("ResetGroup")
    # A slower machine only lowers the rate. The bucket holds 4 seconds.
    written = value(samples(node), "distlog_storage_size_bytes")
    true(written < 250_000 * (time.monotonic() - began + 4.5), f"{written} bytes are within the limit")


@check
def calls_that_end_while_they_wait_do_not_count_for_the_rate(workspace):
    _, _, client = single(workspace, *CREATING)
    client.produce("in", b"x")
    group = Group(client).join("in", slots=1024)
    client.truncate("in", 1)
    # Each is worth 4 seconds.
    failures = [step(slot, 0, error="e" * 1000) for slot in group.own.slots]
    stale = step(group.own.slots[0], 0)
    # A failure of an old epoch is refused before the wait, and plain progress after it.
    failures = [stale] + [step(slot, 0, error="e" * 1000) for slot in group.commit(*failures).slots[1:]]
    commit = pb.CommitGroupRequest(group="g", member_id=group.own.member_id, progress=failures)
    for _ in range(22):
        with contextlib.suppress(grpc.RpcError):
            group.stub.CommitGroup(commit, timeout=0.3)
    fenced(lambda: group.commit(*failures))


@check
def metrics_cover_the_groups_beyond_the_first_thousand(workspace):
    _, node, client = single(workspace, *CREATING, *HEALTH)
    client.produce("in", b"0", b"1", b"2")
    create, config = Group(client).stub.CreateGroup.future, {"logs": ["default"], "slots": 1}
    for call in [create(pb.CreateGroupRequest(group=f"a{number}", config=config)) for number in range(1000)]:
        call.result()
    Group(client, "blocked").join("in", slots=1).move(0, error="bad")
    Group(client, "letters").join("in", slots=1, max_attempts=1, dead_letter_log="failed").move(0, error="bad")
    client.truncate("in", 1)
    found, expected = samples(node), dict(members=2, blocked_slots=1, dead_letters_total=1, lost_records=1, lag_records=4)
    equal({name: value(found, "distlog_group_" + name, group="(other)") for name in expected}, expected)


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
