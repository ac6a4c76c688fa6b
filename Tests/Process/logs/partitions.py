"""Partitioned logs on all ports.

    partitions.py [CHECK ...]
"""

# test:

import json
import sys

from distlog import Append, DistlogError
from harness import checks, servers
from harness.checks import equal, true
from harness.clients import web
from harness.clients.pythonlibrary import raises
from harness.clients.wholetopics import connect
from harness.kafka import kafkas, rawkafka

check = checks.Checks()
ACTIONS = ["produce", "consume", "describe", "create", "configure", "truncate", "delete", "cursor"]
RULES = "\n".join([
    *(f"p, {who}, *, {action}\np, {who}, orders, {action}, deny" for who in ("alice", "token:alice") for action in ACTIONS),
    "p, alice, *, group", "p, token:alice, *, group", "p, bob, orders, consume", "p, bob, orders, configure"])


def http(cluster, method, path, body=None, headers=None, who="root", token=None):
    """Asks a follower."""
    leader = cluster.leader()
    node = next(node for node in cluster.nodes if node is not leader)
    headers = {"Content-Type": "application/octet-stream", **(headers or {})}
    if token:
        headers["Authorization"] = f"Bearer {token}"
    return web.ask(node.http_port, method, path, body, headers, cluster.tls(None if token else who), node.host, checks.HANG)


def refused(reason, function, *arguments, **options):
    equal(raises(DistlogError, lambda: function(*arguments, **options)).reason, reason)


def read(client, *logs):
    return [(record.log, record.value) for record in client.consume(logs=list(logs), stop="end")]


@check
def partitions_are_created_changed_and_deleted_together(cluster, client):
    true(b"partitions" in cluster.client("log", "create", "a", "--partitions", "2", "--label", "team=x"), "the count is shown")
    client.update_log("a", partitions=3, retention_records=50)
    equal([(log.name, log.partitions, log.retention_records, log.labels) for log in client.logs("a")],
          [(name, 3, 50, {"team": "x"}) for name in ("a", "a@1", "a@2")])
    cluster.client("produce", "--log", "a@2", "x", "y", "z")
    equal(cluster.client("consume", "--log", "a,a@*"), b"a@2\tx\na@2\ty\na@2\tz\n")
    for words, removed in (["delete", "a"], 3), (["set", "a", "--retention-records", "1"], 2):
        equal(json.loads(cluster.client("-o", "json", "log", *words, "--dry-run"))["removedRecords"], removed)
    client.close_log("a")
    equal([log.is_closed for log in client.logs("a")], [True] * 3)
    client.delete_log("a")
    equal(client.logs("a"), [])


@check
def no_request_changes_a_partition_alone(cluster, client):
    client.create_log("b", partitions=2)
    before = client.logs("b")
    for call, name in (client.create_log, "b@2"), (client.delete_log, "b@1"), (client.close_log, "b@1"):
        refused("LOG_PARTITIONS", call, name)
    refused("LOG_PARTITIONS", client.update_log, "b@1", read_only=True)
    refused("LOG_PARTITIONS", client.update_log, "default", partitions=2)
    refused("LOG_NOT_FOUND", client.produce, "x", log="b@2")
    raises(DistlogError, lambda: client.create_log("big", partitions=1001), "the limit is 1000")
    equal(client.describe_log("b@0").name, "b")
    for name in "b@01", "b@+1", "b@", "@1", "b@1@1", "b@1000":
        raises(DistlogError, lambda name=name: client.describe_log(name), "a log name has")
    for method, name in ("PUT", "b@2"), ("DELETE", "b@1"), ("POST", "b"), ("POST", "b@1"):
        answer = http(cluster, method, f"/v1/stream/{name}", headers={"Stream-Closed": str(method == "POST")})
        equal(answer.reason(), "LOG_PARTITIONS")
    equal(client.logs("b"), before)


@check
def http_creates_and_serves_partitions(cluster, client):
    path = "/v1/stream/" + "c" * 249
    equal([http(cluster, "PUT", path, headers={"Distlog-Partitions": count}).status for count in "223x"], [201, 200, 409, 400])
    equal(http(cluster, "HEAD", path).headers["Distlog-Partitions"], "2")
    equal(http(cluster, "POST", f"{path}%401", b"x").status, 204)
    equal(http(cluster, "GET", f"{path}@1").body, b"x")
    equal(http(cluster, "DELETE", path).status, 204)
    equal(client.logs("c"), [])


@check
def a_group_reads_all_partitions_also_later_ones(cluster, client):
    def work(group, logs):
        with client.group(group, logs, stop="end") as member:
            return sorted(one.value for one in member)
    client.create_log("d", partitions=1)
    client.produce("0", log="d")
    client.produce("other", log="d2")
    equal((work("one", "d"), work("two", ["d", "d2"])), ([b"0"], [b"0", b"other"]))
    client.update_log("d", partitions=3)
    for number in "12":
        client.produce(number, log=f"d@{number}")
    equal(work("two", ["d", "d2"]), [b"1", b"2"])
    equal(work("single", "d@1"), [b"1"])
    equal(client.describe_group("one").lag, 2)
    equal(sorted(cluster.client("consume", "--group", "one").splitlines()), [b"d@1\t1", b"d@2\t2"])
    raises(DistlogError, lambda: client.create_group("own", "d", dead_letter_log="d"), "its own dead letters")
    client.delete_log("d")
    refused("GROUP_NOT_FOUND", client.describe_group, "one")


@check
def a_rule_covers_all_partitions_on_all_ports(cluster, client):
    client.create_log("orders", partitions=2)
    client.produce("secret", log="orders@1")
    client.commit("c", 1, log="orders@1")
    client.produce("open", log="orders2")
    for token in None, cluster.token("alice"):
        with connect(cluster, "alice", token) as alice:
            refused("ACL_DENIED", alice.produce, "x", log="orders@1")
            refused("ACL_DENIED", alice.produce_all, Append("orders2", ["x"]), Append("orders@1", ["x"]))
            refused("ACL_DENIED", list, alice.consume(log="orders@1", stop="end"))
            refused("ACL_DENIED", read, alice, "orders@1", "orders2")
            refused("ACL_DENIED", alice.describe_log, "orders@1")
            refused("ACL_DENIED", alice.truncate_log, "orders@1", before=1)
            refused("ACL_DENIED", alice.commit, "c", 1, log="orders@1")
            for source in "orders@1", "orders@*", "ord*":
                refused("ACL_DENIED", alice.create_group, "g", source)
            equal((read(alice, "ord*"), read(alice, "orders@*")), ([("orders2", b"open")], []))
            equal([log.name for log in alice.logs("ord")], ["orders2"])
        for method, path in [("GET", "stream/orders@1"), ("HEAD", "stream/orders%401"), ("POST", "stream/orders@1"),
                             ("POST", "records/orders@1"), ("GET", "cursors/orders@1"), ("DELETE", "cursors/orders@1/c")]:
            equal(http(cluster, method, f"/v1/{path}", who="alice", token=token).status, 403, f"{method} {path}")
        equal(http(cluster, "GET", "/v1/cursors/orders@*", who="alice", token=token).json()["cursors"], [])
    with cluster.raw(who="alice") as kafka:
        answers = [kafka.fetch("orders", 0, 1), kafka.list_offset("orders", -1, 1), kafka.list_offset("orders", 0, 1),
                   kafka.produce("orders", rawkafka.batch(b"x"), 1)]
        equal([rawkafka.error(answer) for answer in answers], ["TOPIC_AUTHORIZATION_FAILED"] * 4)
        equal(rawkafka.error(kafka.fetch("orders@1")), "UNKNOWN_TOPIC_OR_PARTITION")
    with connect(cluster, "bob") as bob:
        equal((read(bob, "*"), read(bob, "orders@*")), ([("orders@1", b"secret")],) * 2)
        refused("ACL_DENIED", bob.update_log, "orders", partitions=3)


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, "--logs-auto-create", "on", rules=RULES)
        with connect(cluster) as client:
            return check.run(cluster, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
