"""What the command line, the Python library, the metrics and the page say about a bucket, and who may ask."""

# ci:
# long:

import json
import os
import re
import subprocess
import sys

from grpc import StatusCode as Code

import distlog
from harness import checks, servers
from harness.bucket import buckets
from harness.checks import HANG, equal, true, within
from harness.clients import browser, web
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas

check = checks.Checks()


def at_follower(cluster, who="root"):
    leader = cluster.leader()
    cluster.credentials(who)
    return rpc.ClusterStub(Client(next(node for node in cluster.nodes if node is not leader), who).channel)


def await_status(cluster, state="current", alarms=()):
    stub, seen = at_follower(cluster), []

    def is_reached():
        seen.append(stub.GetStatus(pb.GetStatusRequest(), timeout=HANG))
        kinds = [alarm.kind for alarm in seen[-1].alarms if alarm.kind.startswith("BUCKET")]
        return (seen[-1].bucket.state, kinds, len(seen[-1].bucket.servers)) == (state, list(alarms), 3)
    within(20, is_reached, f"the bucket is {state}, with the alarms {alarms}")
    return seen[-1]


def has(text, pattern):
    true(re.search(pattern, text), f"{pattern!r} is not in {text!r}")


@check
def the_status_shows_an_upload(cluster, bucket):
    # A page of `verify` has 64 MiB.
    size, count, client = *checks.scaled((20_000, 1), (1_000_000, 150)), Client(cluster.leader())
    for _ in range(count):
        client.produce("default", os.urandom(size))
    seen = await_status(cluster).bucket
    status = json.loads(cluster.client("bucket", "status", "-o", "json"))
    equal((status["url"], status["backlogBytes"], status["servers"][0]["evictedIndex"]), (bucket.url, 0, 0))
    true(status["bytes"] > size * count and status["restorePointIndex"] >= seen.restore_point_index > 0, status)
    true(status["manifest"] in bucket.list(), status)
    has(cluster.client("bucket", "status").decode(), r"(?s)restore point +\d{4}-.*iB in \d+ object.*evicted on node\d +nothing")
    true(json.loads(cluster.client("bucket", "verify", "-o", "json"))["bytes"] > size * count, "verify reads all records")
    metrics = web.ask(cluster.leader().http_port, path="/metrics", tls=cluster.tls()).body.decode()
    for name in "bytes", "sent_bytes_total", "received_bytes_total":
        true(int(re.search(rf"(?m)^distlog_bucket_{name} (\d+)", metrics)[1]) > size * count, name)
    root = cluster.root
    with distlog.Client(cluster.addresses(), ca=root.ca, cert=root.certificate, key=root.key) as library:
        found = library.verify_bucket()
        equal((found.damaged, found.bytes > size * count, library.take_over_bucket().bucket.url), ({}, True, bucket.url))
    equal(len(bucket.list("owners/")), 1, "claims after the owner has taken over")


@check
def only_administrators_verify_and_take_over(cluster, bucket):
    watcher, root = at_follower(cluster, "watcher"), at_follower(cluster)
    equal(watcher.GetStatus(pb.GetStatusRequest(), timeout=HANG).bucket.url, bucket.url)
    expect(lambda: watcher.VerifyBucket(pb.VerifyBucketRequest(), timeout=HANG), Code.PERMISSION_DENIED, "ACL_DENIED")
    expect(lambda: watcher.TakeOverBucket(pb.TakeOverBucketRequest(), timeout=HANG), Code.PERMISSION_DENIED, "ACL_DENIED")
    for after in "x", "/", "a" * 60_000:
        expect(lambda after=after: root.VerifyBucket(pb.VerifyBucketRequest(after=after), timeout=HANG), Code.INVALID_ARGUMENT)
    equal(root.VerifyBucket(pb.VerifyBucketRequest(after="packs/" + "-".join(["f" * 16] * 3)), timeout=HANG).objects, 0)
    cluster.client("bucket", "take-over", code=64, says="without confirmation")
    has(cluster.client("bucket", "take-over", "--dry-run").decode(), f"would make the cluster .* owner of {bucket.url}")


@check
def a_store_that_fails_is_named_by_alarm_command_and_page(cluster, bucket):
    with bucket.proxy.refuse(403, "AccessDenied"):
        cluster.client("produce", "waits")
        status = await_status(cluster, "failing", ["BUCKET_BEHIND"])
        has(str(status.alarms), "distlogd check.*AccessDenied")
        true(status.bucket.backlog_bytes > 0, status)
        cluster.client("bucket", "verify", code=75, says="AccessDenied")
        cluster.client("cluster", "health", "--wait")
        with browser.opened() as context:
            page = context.new_page()
            page.goto(f"https://127.0.0.1:{cluster.leader().http_port}/ui#token={cluster.token()}", timeout=1000 * HANG)
            has(page.inner_text("#bucket.bad", timeout=1000 * HANG), r"Bucket failing: restore point .* ago, .*iB stored")
            page.click("#bucket a", timeout=1000 * HANG)
            has(page.inner_text("#bucket-facts:has(dd)", timeout=1000 * HANG),
                r"(?s)failing.*AccessDenied.*UTC, up to entry \d.*iB in \d+ object.*Evicted on")
    await_status(cluster)
    with bucket.proxy.damage(only=lambda request: request.name.startswith("packs/")):
        has(cluster.client("bucket", "verify", code=10).decode(), r"packs/\S+: it is damaged")
    await_status(cluster)


@check
def a_server_with_evicted_records_says_when_it_lacks_the_bucket(cluster, bucket):
    own, server = bucket.another_proxy(), cluster.workspace.server(data="drill")
    subprocess.run([servers.program("distlogd"), "restore", "--from-bucket", *own.flags(), "--data-dir", server.data],
                   check=True, timeout=HANG)
    refused = subprocess.run(server.command(), capture_output=True, text=True, timeout=HANG)
    equal((refused.returncode, "are only in a bucket" in refused.stderr), (78, True), refused.stderr)
    server.flags += own.flags(interval="200ms", local_bytes="0")

    def has_alarm():
        status = rpc.ClusterStub(client.channel).GetStatus(pb.GetStatusRequest(), timeout=HANG)
        return any("this server cannot read the bucket" in alarm.message for alarm in status.alarms)
    with own.proxy.refuse(403, "AccessDenied", only=lambda request: request.name.startswith("packs/")):
        client = Client(server.start())
        expect(lambda: client.log.Consume(pb.ConsumeRequest(), timeout=HANG), Code.UNAVAILABLE, "NOT_READY")
        within(20, has_alarm, "there is an alarm")
    within(20, lambda: not has_alarm(), "the alarm ends without another read")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        prefix = store.bucket()
        made = kafkas.cluster(workspace, *prefix.flags(interval="200ms"), rules="p, watcher, *, cluster.read")
        sys.exit(check.run(made, prefix, only=sys.argv[1:]))
