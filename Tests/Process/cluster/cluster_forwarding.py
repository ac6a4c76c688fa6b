"""Kills the leader of a cluster again and again while standard gRPC clients write through one follower.

    cluster_forwarding.py [--rounds N] [--seed S] [--go FOLDER]

All writers know only the address of node1. In each round, node1 gives up the leadership if it has it. Then the leader is
killed, and starts again. At the end, all servers must have the same records, and this must be true:
  exactly once  With a producer id, sequence numbers and a retry policy, each record is in the log once, in order, and no
                call has failed.
  plain         Without them, each acknowledged record is in the log once, and no call has failed with another reason than
                OUTCOME_UNKNOWN.
The writers use grpcio. With --go, others use grpc-go: `make test-go` builds their programs in FOLDER.
"""

# ci: --rounds 3 => round 3, all_rounds

import argparse
import json
import os
import pathlib
import random
import statistics
import subprocess
import sys
import threading
import time

import grpc

from harness import checks, clusters, servers
from harness.clients import stubs
from harness.clients.history import History, judge
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.clusters import LONG

RETRIES = json.dumps({"methodConfig": [{"name": [{}], "retryPolicy": {
    "maxAttempts": 5, "initialBackoff": "0.1s", "maxBackoff": "5s", "backoffMultiplier": 3,
    "retryableStatusCodes": ["UNAVAILABLE"]}}]})
GO_ENVIRONMENT = {**os.environ, "GRPC_GO_RETRY": "on"}  # grpc-go ignores retry policies without it before version 1.42


class Writer:
    """Writes records one after another until `finish`. An error other than OUTCOME_UNKNOWN ends it, too."""

    def __init__(self, node, library, exactly_once):
        self.node, self.exactly_once = node, exactly_once
        self.name = f"{library}, {'exactly once' if exactly_once else 'plain'}"
        self.offsets = []  # of each record; None if its call has failed
        self.times = []    # of the acknowledgements
        self.errors = []
        self.stop = threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)

    def start(self):
        self.thread.start()
        return self

    def _run(self):
        try:
            self.write()
        except Exception as error:
            self.errors.append(f"{type(error).__name__}: {checks.first_line(error)}")

    def acknowledged(self, offset):
        self.times.append(time.monotonic())
        self.offsets.append(offset)

    def failed(self, reason):
        self.offsets.append(None)
        self.errors.append(reason)

    def check(self):
        """Fails if there was an error that this writer must not get."""
        checks.equal([error for error in self.errors if self.exactly_once or error != "OUTCOME_UNKNOWN"], [],
                     f"errors of the writer {self.name!r}")

    def finish(self):
        self.stop.set()
        self.thread.join(2 * LONG)
        checks.true(not self.thread.is_alive(), f"the writer {self.name!r} ends")
        self.check()

    def value(self, number):
        return f"{self.name}:{number}".encode()


class PythonWriter(Writer):
    def __init__(self, node, exactly_once):
        super().__init__(node, "grpcio", exactly_once)

    def write(self):
        options = {"grpc.service_config": RETRIES} if self.exactly_once else {}
        with stubs.channel(self.node.address, self.node.cluster.root, **options) as channel:
            log, producer = log_pb2_grpc.LogStub(channel), None
            if self.exactly_once:
                producer = log_pb2_grpc.ProducersStub(channel).InitProducer(log_pb2.InitProducerRequest(), timeout=LONG)
            while not self.stop.is_set():
                number = len(self.offsets)
                request = log_pb2.ProduceRequest(record=log_pb2.Record(value=self.value(number)))
                if producer:
                    request.producer_id, request.producer_epoch = producer.producer_id, producer.producer_epoch
                    request.sequence = number
                try:
                    self.acknowledged(log.Produce(request, timeout=LONG).offset)
                except grpc.RpcError as error:
                    failure = stubs.Failure(error)
                    self.failed(failure.info.reason if failure.info else f"{failure.code.name}: {failure.message}")
                    if self.errors[-1] != "OUTCOME_UNKNOWN":
                        return


class GoWriter(Writer):
    """Runs Tests/Long/Go/writer.go, which does the same."""

    def __init__(self, node, exactly_once, program):
        super().__init__(node, "grpc-go", exactly_once)
        command = [program, node.address, node.workspace.certificates, self.name] + ([RETRIES] if exactly_once else [])
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=GO_ENVIRONMENT)

    def write(self):
        for line in self.process.stdout:
            kind, told = line.rstrip("\n").split(" ", 1)
            if kind == "offset":
                self.acknowledged(int(told))
            else:
                self.failed(told)
        checks.equal(self.process.wait(LONG), 0, "exit code")

    def finish(self):
        self.process.stdin.close()
        super().finish()


def check_go_example(node, program):
    """Runs the example of docs/grpc.md on an empty log. Returns the log's end."""
    command = [program, "-server", node.address, "-certs", node.workspace.certificates]
    found = subprocess.run(command, capture_output=True, text=True, timeout=60, env=GO_ENVIRONMENT)
    checks.equal(found.stdout.splitlines(), [
        "on disk at offset 0", "on disk at offset 1", "on disk at offset 2", "0 one", "1 two", "2 three",
    ], f"output of the Go example ({found.stderr})")
    print("ok go_example", flush=True)
    return 3


def leader_besides(node, chance):
    """Returns the leader. If that is `node`, leadership is transferred first."""
    others = [other for other in node.cluster.nodes if other is not node]
    while (leader := node.cluster.leader(within=30)) is node:
        next_leader = chance.choice(others)
        # One that has just been restarted may not have a stream from the leader yet.
        checks.within(10, lambda: any(server.id == next_leader.id and server.reachable
                                      for server in clusters.servers_of(node).servers), f"{next_leader.id} is reachable")
        node.cluster.client("cluster", "transfer", next_leader.id)
    return leader


def kill_leader(node, chance):
    """Kills the leader, which is not `node`, and waits until it is back."""
    leader = leader_besides(node, chance)
    time.sleep(chance.random() * 0.5)
    leader.kill()
    time.sleep(chance.random())
    leader.start()
    node.cluster.client("cluster", "health", "--wait", "--timeout", "1m", timeout=70)


def await_records(writers):
    """Waits until each writer has written one more record."""
    counts = [len(writer.times) for writer in writers]

    def all_have():
        for writer in writers:
            writer.check()
        return all(len(writer.times) > count for writer, count in zip(writers, counts))
    checks.within(30, all_have, "all writers have written a record")


def longest_gap(times):
    return max(after - before for before, after in zip(times, times[1:]))


def history_of(writers):
    history = History()
    for writer in writers:
        for number, offset in enumerate(writer.offsets):
            history.sent([writer.value(number)])
            if offset is not None:
                history.acked([writer.value(number)], offset)
    return history


def check_own_records_can_be_read(follower):
    """The leader's answer may reach the follower before its own disk has the record."""
    with stubs.channel(follower.address, follower.cluster.root) as channel:
        log, unknown = log_pb2_grpc.LogStub(channel), 0
        for number in range(300):
            record = log_pb2.Record(value=b"%d" % number)
            try:
                offset = log.Produce(log_pb2.ProduceRequest(record=record), timeout=LONG).offset
            except grpc.RpcError as error:  # a busy machine can depose the leader
                checks.equal(stubs.Failure(error).info.reason, "OUTCOME_UNKNOWN", "reason")
                unknown += 1
                checks.true(unknown <= 3, "many outcomes are unknown")
                continue
            checks.equal(log.Consume(log_pb2.ConsumeRequest(offset=offset), timeout=LONG).record.value, record.value)


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--rounds", type=int, default=3)
    options.add_argument("--seed", type=int, default=1)
    options.add_argument("--go", type=pathlib.Path, metavar="FOLDER")
    options = options.parse_args()
    checks.give_up_after(120 + 20 * options.rounds)
    chance = random.Random(options.seed)
    with servers.Workspace() as workspace:
        follower = clusters.Cluster(workspace).start().nodes[0]
        leader_besides(follower, chance)
        writers = [PythonWriter(follower, exactly_once) for exactly_once in (True, False)]
        start = 0
        if options.go:
            start = check_go_example(follower, options.go / "example")
            writers += [GoWriter(follower, exactly_once, options.go / "writer") for exactly_once in (True, False)]
        for writer in writers:
            writer.start()
        await_records(writers)
        gaps = {writer: [] for writer in writers}
        for round in range(1, options.rounds + 1):
            latest = [len(writer.times) - 1 for writer in writers]
            kill_leader(follower, chance)
            await_records(writers)
            for writer, place in zip(writers, latest):
                gaps[writer].append(longest_gap(writer.times[place:]))
            print(f"ok round {round}", flush=True)
        for writer in writers:
            writer.finish()
        checks.true(follower.cluster.verify()["same"], "all servers have the same records")
        faults = judge(history_of(writers), clusters.read_all(follower, start), start)
        checks.equal(faults, [], f"faults of the log, seed {options.seed}")
        leader_besides(follower, chance)
        check_own_records_can_be_read(follower)
        print("ok all_rounds")
        print(f"{options.rounds} rounds, seed {options.seed}. Longest time without an acknowledgement in a round:")
        for writer in writers:
            print(f"  {writer.name:<21} median {statistics.median(gaps[writer]):.2f} s, longest {max(gaps[writer]):.2f} s; "
                  f"{len(writer.offsets)} records, {len(writer.errors)} outcomes unknown")


if __name__ == "__main__":
    sys.exit(main())
