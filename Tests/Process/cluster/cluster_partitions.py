"""Cuts the network between the servers of a cluster while producers write, and checks each server's log.

    cluster_partitions.py [--rounds N] [--seed S] [--kind KIND]

Each server is in its own network namespace. Packets on a cut connection are lost, and clients reach all servers. The kinds:
  leader     isolates the leader
  follower   isolates a follower
  all        isolates every server
  mute       the leader's packets are lost, but it receives those of the others
  deaf       packets to the leader are lost, but the others receive its own
  one-way    packets from one server to one other are lost
  bridge     two servers cannot reach each other, but the third reaches both
While a majority is connected, records must be acknowledged within five seconds after the cut, and in any case after its end.
No acknowledged record is lost, there are no duplicates, and no linearizable read misses a record that was acknowledged before.
Needs network namespaces; prints NOT TRIED without them.
"""

# more: => all_rounds
# bench: => all_rounds

import argparse
import random
import sys
import threading
import time

import grpc

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.history import judge
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.clients.writeload import Load
from harness.links import network

KINDS = ("leader", "follower", "all", "mute", "deaf", "one-way", "bridge")
RESUMED_WITHIN = 5.0  # seconds, in a benchmark


class Reader(threading.Thread):
    """Linearizable reads of the latest acknowledged record, at each server in turn. A server may
    refuse, but not miss the record."""

    def __init__(self, cluster, history):
        super().__init__(daemon=True)
        self.cluster, self.history = cluster, history
        self.stop = threading.Event()
        self.answered = self.refused = 0
        self.problem = None
        self.start()

    def run(self):
        channels = [stubs.channel(node.address, self.cluster.root, **{"grpc.max_reconnect_backoff_ms": 200})
                    for node in self.cluster.nodes]
        try:
            while not self.stop.is_set():
                for node, channel in zip(self.cluster.nodes, channels):
                    self._read(node, channel)
        except Exception as error:
            self.problem = f"{type(error).__name__}: {error}"
        for channel in channels:
            channel.close()

    def _read(self, node, channel):
        last = self.history.last()
        if last is None:
            time.sleep(0.01)
            return
        value, offset = last
        try:
            answer = log_pb2_grpc.LogStub(channel).Consume(log_pb2.ConsumeRequest(
                offset=offset, consistency=log_pb2.READ_LINEARIZABLE), timeout=1)
        except grpc.RpcError as error:
            if error.code() not in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED,
                                    grpc.StatusCode.FAILED_PRECONDITION, grpc.StatusCode.CANCELLED):
                raise AssertionError(f"{node.id} at offset {offset}: {error.code().name}: {error.details()}") from error
            self.refused += 1
            return
        equal(answer.record.value, value, f"record {offset} at {node.id}")
        self.answered += 1


def cut(kind, nodes, leader, chance):
    """Cuts connections. Returns whether a majority is still connected in both directions."""
    others = [node for node in nodes if node is not leader]

    def cut_one_way(one, other):
        one.place.cut_off_from(other.place)

    def cut_both_ways(one, other):
        cut_one_way(one, other)
        cut_one_way(other, one)

    if kind == "leader":
        for other in others:
            cut_both_ways(leader, other)
    elif kind == "follower":
        one = chance.choice(others)
        for other in nodes:
            if other is not one:
                cut_both_ways(one, other)
    elif kind == "all":
        cut_both_ways(nodes[0], nodes[1])
        cut_both_ways(nodes[0], nodes[2])
        cut_both_ways(nodes[1], nodes[2])
        return False
    elif kind == "mute":
        for other in others:
            cut_one_way(leader, other)
    elif kind == "deaf":
        for other in others:
            cut_one_way(other, leader)
    elif kind == "one-way":
        cut_one_way(*chance.sample(nodes, 2))
    else:
        cut_both_ways(*chance.sample(nodes, 2))
    return True


def seconds_to_acknowledgement(load, what):
    """Waits until a record is acknowledged that was sent after this call. Returns the seconds that this took."""
    begun, sent = time.monotonic(), len(load.history.requests)

    def holds():
        true(not load.problems, f"{what}: {load.problems}")
        later = load.history.requests[sent:]
        return any(values[0] in load.history.acknowledged for values in later)
    within(RESUMED_WITHIN, holds, f"a record is acknowledged {what}")
    checks.in_time(time.monotonic() - begun, RESUMED_WITHIN, f"a write {what}")
    return time.monotonic() - begun


def term(cluster):
    def told():
        for node in cluster.nodes:
            try:
                return node.call(lambda channel: log_pb2_grpc.ClusterStub(channel).GetStatus(
                    log_pb2.GetStatusRequest(), timeout=2)).term
            except grpc.RpcError:
                continue
    return within(10, told, "a status")


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--rounds", type=int, default=len(KINDS))
    options.add_argument("--seed", type=int, default=1)
    options.add_argument("--kind", choices=KINDS, help="use only this kind of partition")
    options = options.parse_args()
    checks.give_up_after(120 + 20 * options.rounds)
    if not network.inside_own_network():
        print("NOT TRIED: no network namespace can be created here (needs unshare and ip, as root or in a user namespace)")
        print("ok all_rounds")
        return
    chance = random.Random(options.seed)
    with servers.Workspace() as workspace:
        places = [network.Place(number) for number in (1, 2, 3)]
        cluster = clusters.Cluster(workspace, flags=["--storage-segment-bytes", "1MiB"], places=places).start()
        load = Load(cluster, 4, options.seed)
        reader = Reader(cluster, load.history)
        for round in range(1, options.rounds + 1):
            kind = options.kind or KINDS[(round - 1) % len(KINDS)]
            leader, before = cluster.leader(within=30), term(cluster)
            has_majority = cut(kind, cluster.nodes, leader, chance)
            took = seconds_to_acknowledgement(load, f"while cut ({kind}, round {round})") if has_majority else 0
            sent = len(load.history.requests)
            if not has_majority:  # the producers may all wait for earlier requests
                load.history.sent([value := b"cut%d:0:" % round])
                stubs.failure(lambda: leader.call(lambda channel: log_pb2_grpc.LogStub(channel).Produce(
                    log_pb2.ProduceRequest(record=log_pb2.Record(value=value)), timeout=1)))
            time.sleep(chance.random() * 3)  # duration of the partition, not a wait for an event
            if not has_majority:  # shows that the cuts work
                equal([values for values in load.history.requests[sent:] if values[0] in load.history.acknowledged], [],
                      "sent and acknowledged without a majority")
            for place in places:
                place.heal()
            after = seconds_to_acknowledgement(load, f"after it was healed ({kind}, round {round})")
            true(reader.problem is None, f"seed {options.seed}, round {round}, {kind}: {reader.problem}")
            print(f"ok round {round}", flush=True)
            print(f"  {kind}: goes on after {took:.2f} s, healed after {after:.2f} s, {term(cluster) - before} terms",
                  flush=True)
        load.finish()
        reader.stop.set()
        reader.join(30)
        true(reader.problem is None, f"seed {options.seed}: {reader.problem}")
        true(reader.answered > 0, "linearizable reads were answered")
        checks.true(cluster.verify()["same"], "all servers have the same records")
        for node in cluster.nodes:
            equal(judge(load.history, clusters.read_all(node)), [], f"faults of {node.id}, seed {options.seed}")
        print("ok all_rounds")
        print(f"{options.rounds} rounds, seed {options.seed}: {len(load.history.acknowledged)} acknowledged, 0 lost, no "
              f"duplicates; {reader.answered} linearizable reads, {reader.refused} refused")


if __name__ == "__main__":
    sys.exit(main())
