"""Measures 1,000 SSE followers of one log, spread over three servers, for `make bench ONLY=targets`."""

# no test: a benchmark

import argparse
import os
import pathlib
import resource
import statistics
import sys
import time

from harness import checks, clusters, servers
from harness.clients import logclient, rawgrpc, streams, web
from harness.measuring import figures
from harness.measuring.followers import begin, finish, running

FOLLOWERS = 1000


def cost(followers, processes):
    """The CPU time for one write, in microseconds. The records come so slowly that each is written alone."""
    def cpu():
        return sum(time.clock_gettime_ns((~process.pid << 3) | 2) for process in processes) / 1000

    before = cpu()
    begin(followers, 32, 25)
    writes = finish(followers)[1]
    return (cpu() - before) / writes


def commit_time(connection):
    """The median milliseconds of a write to another log, for one second."""
    request, times, end = logclient.request("", bytes(128)).SerializeToString(), [], time.monotonic() + 1
    while (began := time.monotonic()) < end:
        checks.equal(connection.reply(connection.start("/log.v1.Log/Produce", request)).status, 0, "the status")
        times.append(1000 * (time.monotonic() - began))
        time.sleep(0.007)
    return statistics.median(times)


def measure(workspace):
    cluster = streams.cluster(workspace)
    leader, files = cluster.leader(), [cluster.root.certificate, cluster.root.key]
    streams.Stream(leader, name="fan").put()
    ports, port = [web.port(node) for node in [leader, *cluster.nodes]], clusters.free_ports(1)[0]
    with running(workspace, "followers", 1, *files, *ports) as single:
        begin(single, 1, 1)
        size = finish(single)[2]
    # The servers' followers connect last, because servers close idle producers.
    with (running(workspace, "bare_sse", FOLLOWERS, size, *files, port) as bare,
          running(workspace, "followers", FOLLOWERS, *files, port, port) as others,
          running(workspace, "followers", FOLLOWERS, *files, *ports) as followers):
        pairs = [(cost(followers, cluster.nodes), cost(others, [bare])) for _ in range(3)]
        yield "1,000 SSE followers: CPU of a write, to a bare loop", pairs, "µs", 1.5
        # Their client runs last, as if it were on another machine.
        os.setpriority(os.PRIO_PROCESS, followers.pid, options.nice)
        pairs = []
        with rawgrpc.Connection(leader.address, cluster.root) as connection:
            for _ in range(3):
                alone = commit_time(connection)
                begin(followers, 100, 100)
                pairs.append((commit_time(connection), alone))
                finish(followers)
        yield "produce p50 beside 1,000 SSE followers, to that without", pairs, "ms", 2


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--folder", type=lambda path: pathlib.Path(path).resolve(), help="on the disk to measure")
    parser.add_argument("--json", help="a file for the lines of the report")
    parser.add_argument("--nice", type=int, default=19, help="of the followers' client while commits are measured")
    options = parser.parse_args()
    checks.give_up_after(120)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    lines = []
    with servers.Workspace(options.folder) as workspace:
        for title, pairs, unit, most in measure(workspace):
            ratio, figure = statistics.median_low((ours / other, ours) for ours, other in pairs)
            lines.append([title, f"{ratio:.2f} x, {figure:.1f} {unit}", f"{most} x", ratio <= most])
            print(f"  {title}: {lines[-1][1]}", file=sys.stderr, flush=True)
            figures.save(options.json, lines)
