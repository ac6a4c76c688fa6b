"""A follower without readers learns of commits late, and its first reader does not notice.

See docs/internals/raft.md#commit-notices.
"""

# ci: => first_read

import sys

from harness import checks, clusters, servers, testclock
from harness.clients import stubs
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.clusters import LONG


def applied(log):
    return max(server.applied_index for server in log.GetServers(log_pb2.GetServersRequest(), timeout=LONG).servers)


def write_until_waived(leader, follower):
    """Returns the last offset, once the follower has been behind after 20 writes in a row."""
    behind = 0
    for _ in range(3000):
        offset = leader.Produce(log_pb2.ProduceRequest(record=log_pb2.Record(value=b"x")), timeout=LONG).offset
        behind = behind + 1 if applied(leader) > applied(follower) else 0
        if behind == 20:
            return offset
    raise AssertionError("the follower never waives commit notices")


def main():
    with servers.Workspace() as workspace:
        # Of two voters, both store each acknowledged write.
        cluster = clusters.Cluster(workspace, count=2, expected=2, flags=clusters.CALM).start()
        first = cluster.leader()
        second = next(node for node in cluster.nodes if node is not first)
        with stubs.channel(first.address, cluster.root) as one, stubs.channel(second.address, cluster.root) as two:
            leader, follower = log_pb2_grpc.LogStub(one), log_pb2_grpc.LogStub(two)
            with testclock.idle_time():
                offset = write_until_waived(leader, follower)
                record = follower.Consume(log_pb2.ConsumeRequest(offset=offset), timeout=LONG).record
        checks.equal(record.offset, offset, "offset of the first read")
        print("ok first_read")


if __name__ == "__main__":
    sys.exit(main())
