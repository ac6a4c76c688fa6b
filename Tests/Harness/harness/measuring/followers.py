"""Many followers of one log, and the time until the last has a record."""

import contextlib
import subprocess

from harness import checks, servers
from harness.clients import web


@contextlib.contextmanager
def running(workspace, name, *arguments):
    """Runs a program of Benchmarks/native, from its first line of output on."""
    program = workspace.path / name
    if not program.exists():
        subprocess.run(["cc", "-O2", "-o", program, servers.REPOSITORY / f"Benchmarks/native/{name}.c", "-lssl"], check=True)
    with subprocess.Popen([program, *map(str, arguments)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            checks.true(process.stdout.readline(), f"{name} has not started")
            yield process
        finally:
            process.kill()


def begin(followers, records, per_second):
    print(records, 1_000_000 // per_second, file=followers.stdin, flush=True)


def finish(followers):
    """The milliseconds until the last follower had each record; the number of writes to followers; their bytes."""
    *times, writes, size = map(int, followers.stdout.readline().split())
    return [each / 1000 for each in times], writes, size


def follow(cluster, count, files, records=1000):
    """Milliseconds until the last of `count` followers of the stream "fan" has a record, for each record, sorted."""
    ports = map(web.port, [cluster.leader(), *cluster.nodes])
    with running(cluster.workspace, "followers", count, *files, *ports) as program:
        begin(program, records, 100)
        return sorted(finish(program)[0])
