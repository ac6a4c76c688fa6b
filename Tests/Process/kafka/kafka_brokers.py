"""What Metadata and FindCoordinator say about a cluster whose servers come, move and go."""

import contextlib
import sys

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.kafka import kafkas
from harness.kafka.rawkafka import error

check = checks.Checks()


def metadata(connection, *names, creates=False):
    return connection.ask("Metadata", topics=[{"name": name} for name in names], allow_auto_topic_creation=creates)


def follower(cluster):
    leader = cluster.leader()
    return next(node for node in cluster.up() if node is not leader)


def await_brokers(cluster, nodes, hosts=None):
    expected = {node.number: ((hosts or {}).get(node, node.host), node.kafka_port) for node in nodes}

    def agrees(node):
        with contextlib.suppress(ConnectionError), cluster.raw(node) as connection:
            return {broker.node_id: (broker.host, broker.port) for broker in metadata(connection).brokers} == expected
    within(15, lambda: all(map(agrees, nodes)), f"the brokers are {expected}")


@check
def a_follower_creates_a_topic_for_a_client_that_may(cluster):
    node = follower(cluster)
    with cluster.raw(node) as root, cluster.raw(node, "writer") as writer:
        for connection, name, creates in (root, "new", False), (writer, "new", False), (root, "__consumer_offsets", True):
            equal(error(metadata(connection, name, creates=creates).topics[0]), "UNKNOWN_TOPIC_OR_PARTITION")
        equal(error(metadata(writer, "new", creates=True).topics[0]), "TOPIC_AUTHORIZATION_FAILED")
        equal([topic.error_code for topic in metadata(root, "", "a b", "new@1", creates=True).topics], [17] * 3)
        partitions = within(15, lambda: metadata(root, "new", creates=True).topics[0].partitions, "the topic exists")
        equal([(one.partition_index, sorted(one.replica_nodes)) for one in partitions], [(0, [1, 2, 3]), (1, [1, 2, 3])])
        metadata(root, *(f"many-{number}" for number in range(17)), creates=True)
        within(15, lambda: "16 new topics in one Metadata request" in node.log(), "the limit is logged")


@check
def the_first_answer_after_a_kill_names_the_next_leader(cluster):
    old = cluster.leader()
    first, second = (node for node in cluster.nodes if node is not old)
    try:
        with cluster.raw(first) as one, cluster.raw(second) as other, testclock.idle_time():
            old.kill()
            other.send("FindCoordinator", key="billing")
            answer, new = metadata(one, "default"), cluster.leader()
            equal([answer.controller_id, answer.topics[0].partitions[0].leader_id, other.receive().node_id], [new.number] * 3)

            def once_offline():
                answer = metadata(one, "default")
                return answer.topics[0].partitions[0].offline_replicas and answer
            equal(len(within(15, once_offline, "the old leader is offline").brokers), 3, "brokers right after an election")
        await_brokers(cluster, [first, second])
        with cluster.raw(first) as one:
            def fenced(included: bool) -> dict[int, bool]:
                answer = one.ask("DescribeCluster", include_fenced_brokers=included)
                return {broker.broker_id: broker.is_fenced for broker in answer.brokers}
            running = {first.number: False, second.number: False}
            within(15, lambda: [fenced(False), fenced(True)] == [running, {**running, old.number: True}], "one broker is fenced")
            voters = within(15, lambda: one.quorum().topics, "the leader reports")[0].partitions[0].current_voters
            equal([voter.log_end_offset for voter in voters if voter.replica_id == old.number], [-1])
    finally:
        old.start()
        cluster.client("cluster", "health", "--wait", "--lag", "0", "--timeout", "50s")


@check
def a_server_keeps_its_number_when_its_port_goes_and_returns_elsewhere(cluster):
    node = follower(cluster)
    node.terminate()
    node.flags += ["--listen-kafka", "off"]
    node.start()
    cluster.client("cluster", "health", "--wait", "--timeout", "50s")
    await_brokers(cluster, [other for other in cluster.nodes if other is not node])
    node.terminate()
    node.kafka_port = clusters.free_ports(1)[0]
    node.flags += ["--listen-kafka", f"{node.host}:{node.kafka_port}", "--advertise-kafka", f"[::1]:{node.kafka_port}"]
    node.start()
    cluster.another().start()
    await_brokers(cluster, cluster.nodes, {node: "::1"})


@check
def without_a_leader_no_topic_is_called_unknown(cluster):
    last = follower(cluster)
    for node in cluster.up():
        if node is not last:
            node.kill()
    within(15, lambda: not clusters.servers_of(last).leader_id, "the server knows no leader")
    with cluster.raw(last) as connection:
        answer = metadata(connection, "default", "missing")
    equal([error(answer.topics[0].partitions[0]), error(answer.topics[1])], ["LEADER_NOT_AVAILABLE"] * 2)
    true(answer.controller_id == -1 and len(answer.brokers) == len(cluster.nodes), str(answer))


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        flags = ["--logs-auto-create", "on", "--kafka-partitions", "2", "--raft-election-timeout", "400ms"]
        sys.exit(check.run(kafkas.cluster(workspace, *flags, rules="p, writer, *, produce", elections=True), only=sys.argv[1:]))
