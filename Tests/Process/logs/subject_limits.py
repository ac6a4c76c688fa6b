"""One subject cannot use up the cluster's logs or cursors.

    subject_limits.py [CHECK ...]
"""

import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import equal
from harness.clients import streams
from harness.clients.logclient import Client, request
from harness.clients.stubs import expect, log_pb2 as pb

check = checks.Checks()


def refused(resource, call):
    expect(call, Code.RESOURCE_EXHAUSTED, "SUBJECT_LIMIT", {"subject": "nobody", "resource": resource, "limit": 3})


def commit(client, log, name):
    return client.cursors.CommitCursor.future(pb.CommitCursorRequest(log=log, name=name), timeout=30)


def follower_of(cluster):
    leader = cluster.await_followers().leader(60)
    node = next(node for node in cluster.nodes if node is not leader)
    return node, Client(node, "nobody"), Client(node)


@check
def every_way_to_create_counts_until_deletion_and_across_restarts(workspace):
    rules = workspace.path / "rules.csv"
    rules.write_text((servers.REPOSITORY / "certs" / "policy.csv").read_text()
                     + "".join(f"p, nobody, *, {action}\n" for action in ("create", "produce", "cursor")))
    cluster = streams.cluster(workspace, "--acl-policy", str(rules), "--logs-auto-create", "on",
                              "--limits-logs-per-subject", "3", "--limits-cursors-per-subject", "3")
    node, client, root = follower_of(cluster)
    client.create("a")
    streams.Stream(node, name="b", who="nobody").put(body=b"x")
    refused("logs", lambda: client.produce_all(request("c", b"x"), request("d", b"x")))
    client.produce("c", b"x")
    commit(client, "default", "first").result()
    together = [commit(client, "a", f"c{number}") for number in range(20)]
    equal(sum(call.exception() is None for call in together), 2, "cursors of simultaneous requests")
    # Changes by others leave the creator as it is.
    root.update("a", retention_records=5)
    commit(root, "default", "first").result()

    for each in cluster.nodes:
        each.terminate(60)
    node, client, root = follower_of(cluster.start())
    refused("logs", lambda: client.create("d"))
    refused("logs", lambda: client.produce("d", b"x"))
    equal(streams.Stream(node, name="d", who="nobody").put(429).reason(), "SUBJECT_LIMIT")
    refused("cursors", commit(client, "b", "more").result)
    client.produce_all(request("a", b"x"), request("c", b"x"))
    commit(client, "default", "first").result()
    root.create("d")
    commit(root, "b", "other").result()

    root.delete("a")
    root.cursors.DeleteCursor(pb.DeleteCursorRequest(log="default", name="first"), timeout=30)
    client.create("e")
    refused("logs", lambda: client.create("f"))
    equal([commit(client, "e", name).exception() is None for name in "wxyz"], [True, True, True, False])


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
