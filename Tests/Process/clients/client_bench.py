"""`distlog-client bench` against real servers. Checks what it counts, not how fast they are.

    client_bench.py [name of a check...]
"""

import concurrent.futures
import json
import os
import pathlib
import pty
import signal
import subprocess
import sys
import time

import grpc

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.operations.observations import HEALTH, samples, value

check = checks.Checks()


def begin(cluster, *words, name="root", at=None, stderr=subprocess.PIPE):
    own = cluster.workspace.certificate(name)
    return subprocess.Popen(
        [servers.program("distlog-client"), "--servers", at or cluster.addresses(), "--ca", own.ca, "--cert", own.certificate,
         "--key", own.key, "--timeout", "40s", "bench", *words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=stderr, text=True)


def result(process, code=0):
    output, errors = process.communicate(timeout=120)
    equal(process.returncode, code, f"exit code ({errors})")
    return json.loads(output)


def run(cluster, *words, code=0):
    return result(begin(cluster, *words, "-o", "json"), code)


def refusal(process, code, words):
    output, errors = process.communicate(timeout=120)
    true(process.returncode == code and words in errors and not output, f"{process.args[-4:]}: {process.returncode}, {output}, {errors}")


def end(cluster):
    return cluster.leader().call(
        lambda channel: log_pb2_grpc.LogsStub(channel).DescribeLog(log_pb2.DescribeLogRequest(), timeout=30)).end_offset


def faults(found):
    return {name: count for name, count in found["verified"].items() if count and name != "checked"}


@check
def produce_writes_what_it_says_and_consume_reads_it(cluster):
    found = run(cluster, "produce", "--records", "10.05k", "--size", "100", "--clients", "3")
    equal((found["records"], found["bytes"], found["verified"]["checked"], faults(found), found["errors"]), (10050, 1005000, 10050, {}, {}))
    times = list(found["latencyMilliseconds"].values())
    true(0 < times[0] and times == sorted(times) and times[-1] <= found["seconds"] * 1000, f"{found}")
    cluster.verify()
    values = [value for _, value in clusters.read_all(cluster.nodes[0])]
    equal((len(set(values)), {len(value) for value in values}), (10050, {100}), "records in the log")
    found = run(cluster, "consume", "--clients", "2")
    equal((found["records"], found["verified"]["checked"], faults(found)), (20100, 20100, {}))
    equal(run(cluster, "consume", "--records", "7")["records"], 7)
    payload = cluster.workspace.path / "order.json"
    payload.write_text('{"order": 1}')
    found = run(cluster, "produce", "--records", "5", "--size", str(payload), "--warmup", "200ms")
    true(found["records"] == 5 < found["verified"]["checked"], "the warm-up is verified, but not measured")
    true(clusters.read_all(cluster.leader(), 10050)[0][1].endswith(b'{"order": 1}'), "the file is the payload")


@check
def consume_finds_records_that_are_wrong(cluster):
    cluster.client("bench", "produce", "--records", "4", "--clients", "1")
    values = [value for _, value in clusters.read_all(cluster.leader(), end(cluster) - 4)]
    for written, expected in (([values[0], b"other", values[1]], {}), ([values[0], values[3]], {"lost": 2}),
                              ([values[1], values[0]], {"reordered": 1}), ([values[0][:-1] + b"!"], {"corrupt": 1})):
        start = end(cluster)
        cluster.client("produce", text=b"\n".join(written))
        cluster.await_same_end()
        equal(faults(run(cluster, "consume", "--from", str(start), code=10 if expected else 0)), expected)


@check
def an_open_loop_charges_a_stall_to_every_request_that_it_delays(cluster):
    start = end(cluster)
    process = begin(cluster, "produce", "--rate", "200", "--records", "600", "--clients", "1", "--in-flight", "1", "-o", "json")
    within(20, lambda: end(cluster) > start, "the first record")
    for node in cluster.nodes:
        node.freeze()
    testclock.sleep(1)  # the stall that is measured
    for node in cluster.nodes:
        node.signal(signal.SIGCONT)
    found = result(process)
    # One request was in flight, but 200 were due. 100 of the 600 have waited for more than half a second.
    true(found["latencyMilliseconds"]["p90"] > 500 and found["seconds"] > 2.99, f"{found}")
    behind = run(cluster, "produce", "--rate", "100M", "--batch", "1", "--duration", "1s", "--warmup", "500ms")
    true(behind["backlogRecords"] > 100_000_000 and behind["recordsPerSecond"] > 0 and behind["latencyMilliseconds"]["p50"] > 400, f"{behind}")


@check
@testclock.idle_time()
def an_outage_shows_in_the_result(cluster):
    start = end(cluster)
    writer = begin(cluster, "produce", "--rate", "100", "--warmup", "0s", "--duration", "1m", "--timeout", "2s", "-o", "json")
    within(20, lambda: end(cluster) > start + 10, "the first records")
    for node in cluster.nodes:
        node.freeze()
    try:
        refusal(begin(cluster, "consume", "--duration", "100ms", "--timeout", "2s"), 69, "answer")
        output = writer.communicate(timeout=120)[0]
    finally:
        for node in cluster.nodes:
            node.signal(signal.SIGCONT)
    found = json.loads(output)
    true(writer.returncode in (69, 75) and found["unacknowledgedRecords"] > 0 and "verified" not in found, f"{writer.returncode}, {found}")
    true(found["seconds"] > 2 and found["latencyMilliseconds"]["max"] > 2000, f"{found}")


@check
def a_terminal_shows_a_live_line_and_ctrl_c_prints_the_result(cluster):
    screen, terminal = pty.openpty()
    follower = begin(cluster, "consume", "--follow", "-o", "json")
    process = begin(cluster, "produce", "--rate", "100", "--duration", "10m", "--warmup", "0s", stderr=terminal)
    os.close(terminal)
    shown = b""
    while shown.count(b"records/s, p50") < 6:
        shown += os.read(screen, 1000)
    for each in (process, follower):
        each.send_signal(signal.SIGINT)
    output = process.communicate(timeout=60)[0]
    true(process.returncode == 130 and "0 lost, 0 duplicated" in output and "p99.9" in output, output)
    true(result(follower, 130)["latencyMilliseconds"]["p50"] > 0, "the follower has measured delays")
    os.close(screen)


@check
def mistakes_are_refused_before_anything_is_written(cluster):
    start = end(cluster)
    for words, text in ((["--size", "8"], "32 bytes"), (["--size", "missing"], "neither a size nor a file"),
                        (["--size", "1MiB", "--batch", "9"], "--batch 3"), (["--records", "1.5"], "200k"), (["--in-flight", "65"], "1 to 64")):
        refusal(begin(cluster, "produce", *words), 64, text)
    refusal(begin(cluster, "produce", name="nobody"), 77, "may not")
    refusal(begin(cluster, "produce", "--size", "2MiB", "--records", "1"), 1, "limit")
    refusal(begin(cluster, "consume", "--from", "99999999999"), 11, "99999999999")
    refusal(begin(cluster, "failover"), 64, "--yes")
    alone = cluster.workspace.server(data="alone").start()
    refusal(begin(cluster, "failover", "--yes", at=alone.address), 12, "three voters")
    # A cluster that names this server as its leader.
    members = [log_pb2.Server(id=f"other{number}", rpc_addr=alone.address, is_leader=not number, reachable=True) for number in range(3)]

    class Other(log_pb2_grpc.LogServicer):
        def GetServers(self, request, context):
            return log_pb2.GetServersResponse(servers=members, leader_id="other0", cluster_id="other", feature_level=11)

    other, own = grpc.server(concurrent.futures.ThreadPoolExecutor(2)), cluster.workspace.certificate("node1")
    log_pb2_grpc.add_LogServicer_to_server(Other(), other)
    port = other.add_secure_port(
        "127.0.0.1:0", grpc.ssl_server_credentials([(pathlib.Path(own.key).read_bytes(), pathlib.Path(own.certificate).read_bytes())]))
    other.start()
    refusal(begin(cluster, "failover", "--dry-run", at=f"127.0.0.1:{port}"), 12, "no distlogd of this cluster")
    other.stop(0)
    alone.kill()
    equal((end(cluster), len(cluster.up())), (start, 3), "the log's end and the servers")


@check
def failover_kills_the_leader_and_never_the_majority(cluster):
    leader = cluster.leader()
    equal(run(cluster, "failover", "--dry-run")["process"], leader.pid, "the process that would be killed")
    process = begin(cluster, "failover", "--kills", "2", "--yes", "-o", "json")
    equal(leader.wait(60), -signal.SIGKILL, "how the leader has ended")
    second = cluster.leader()
    written, survivors = end(cluster), cluster.up()
    within(30, lambda: end(cluster) > written, "writes go on, so they no longer search for the leader")

    def questions():
        time.sleep(0.1)
        return sum(value(samples(node), "distlog_rpc_server_started_total", service="log.v1.Log", method="GetServers") for node in survivors)
    asked = questions()
    within(30, lambda: questions() >= asked + 16, "it has asked for the servers far more often than a kill needs")
    equal(len(cluster.up()), 2, "servers that are up")
    leader.start()
    found = result(process)
    equal(([kill["server"] for kill in found["kills"]], faults(found), found["errors"]), ([leader.id, second.id], {}, {}))
    true(all(kill["gapSeconds"] > 0.002 for kill in found["kills"]) and found["verified"]["checked"] == found["records"], f"{found}")
    refusal(begin(cluster, "failover", "--yes"), 75, f"{second.id} is down")


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=[*HEALTH, "--raft-election-timeout", "2s", "--raft-slow-disk-timeout", "20s"]).start()
        cluster.leader()
        return check.run(cluster, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
