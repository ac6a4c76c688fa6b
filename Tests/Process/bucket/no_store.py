"""A server without a bucket, and one whose store has never been up."""

# test:

import socket
import sys

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.security import changelines

check = checks.Checks()


@check
def without_a_bucket_each_command_says_so(cluster):
    for words in ["status"], ["verify"], ["take-over", "--yes"], ["save"], ["discard", "1-2-3", "--yes"]:
        cluster.client("bucket", *words, code=12, says="set bucket.url")


@check
def a_server_starts_and_takes_writes_without_its_store(cluster):
    [node], key = cluster.nodes, cluster.workspace.path / "credentials"
    key.write_text(buckets.credentials_text())
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        node.kill()
        node.flags += ["--bucket-url", f"http://127.0.0.1:{closed.getsockname()[1]}/logs/a", "--bucket-credentials", str(key),
                       "--bucket-interval", "100ms"]
        node.start()
        cluster.client("produce", "one")
        checks.true(b"the bucket" in cluster.client("cluster", "health", code=10), "health names the bucket")
        for flag in "--wait", "--servers-only":
            cluster.client("cluster", "health", flag, says="the bucket")
        cluster.client("bucket", "take-over", "--yes", code=75, says="a request to the bucket failed")
        changelines.expect(cluster, ("TakeOverBucket", "", "unknown"))
        checks.within(20, lambda: b"BUCKET_BEHIND" in cluster.client("cluster", "status"), "there is an alarm")


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        sys.exit(check.run(clusters.Cluster(workspace, 1, expected=1).start(), only=sys.argv[1:]))
