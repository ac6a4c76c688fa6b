"""The only server of a cluster loses some of a queue's data. The checks do what the hints say.

queue_damage.py [CHECK ...]
"""

import re
import sys

from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.operations import sites
from harness.storage.packedlogs import MIB, alone, fill_and_pack, noise
from harness.storage.packfiles import alarms, files
from harness.workers.queueworkers import Queue, done, failed, record, rejected, values

check = checks.Checks()


def own_pack(node, client):
    """Packs what was written since the last pack, and returns the file."""
    before = files(node, "*.pack")
    # So much that the pack is not merged with the next, and so little of each segment that it is packed at once.
    for seed in range(5):
        client.produce("large", noise(190_000, seed))
        for _ in range(3):
            client.produce("busy", bytes(MIB // 4))
    fill_and_pack(node)
    return min(set(files(node, "*.pack")) - set(before))


def handle(queue, count):
    """Returns the values of so many jobs."""
    worker, jobs = queue.worker(), []
    while len(jobs) < count:
        jobs += worker.take(list(map(done, worker.jobs)), max=count)
    worker.ask(list(map(done, worker.jobs)), leave=True)
    return sorted(values(jobs))


def follow_the_alarm(cluster, queue, pack, words):
    node = cluster.nodes[0]
    equal(node.terminate(), 0)
    pack.unlink()
    cluster.start([node]).leader(60)
    cluster.client("log", "delete", "large", "--yes")
    advice = re.compile(r"give them up: (?!truncate the log large).*")
    said = within(HANG, lambda: advice.search(cluster.client("cluster", "status").decode()), "the alarm names the queue")[0]
    true(f"delete the queue {queue.name}, and" in said and words in said, said)
    copy = re.search(r'"distlog-client (consume .*?)"', said)[1].split()
    if rest := re.search(r"again with (--from \d+)", said):
        jobs = cluster.client(*copy, "--timeout", "2s", code=75) + cluster.client(*copy, *rest[1].split())
    else:
        jobs = cluster.client(*copy)
    cluster.client("queue", "delete", queue.name, "--yes")
    cluster.client("queue", "create", queue.name)
    cluster.client("produce", "--log", queue.name, "--frame", "json", text=jobs)


@check
def the_jobs_outlive_their_notes(workspace):
    cluster, node, client = alone(workspace, "large")
    queue = Queue(cluster, retry_delay_ms=3_600_000)
    queue.add(b"dead", record(b"fails", id="f"), b"handled", record(b"delayed", delay="1h"))
    own_pack(node, client)
    worker = queue.worker()
    dead, fails, handled = worker.take(max=3)
    worker.ask([rejected(dead), failed(fails), done(handled)], leave=True)
    follow_the_alarm(cluster, queue, own_pack(node, client), "lost its jobs' attempts")
    equal((queue.job(id="f").offset, handle(queue, 2), queue.counts()), (1, [b"dead", b"fails"], {"delayed": 1}))
    within(HANG, lambda: "INCOMPLETE" not in alarms(node), "the alarm ends")


@check
def the_jobs_on_both_sides_of_a_lost_pack_are_kept(workspace):
    cluster, node, client = alone(workspace, "large")
    queue = Queue(cluster)
    queue.add(b"before")
    own_pack(node, client)
    queue.add(b"lost")
    pack = own_pack(node, client)
    queue.add(b"after")
    follow_the_alarm(cluster, queue, pack, "lost its jobs within offset 1.")
    equal((handle(queue, 2), queue.counts()), ([b"after", b"before"], {}))
    within(HANG, lambda: "INCOMPLETE" not in alarms(node), "the alarm ends")


@check
def a_job_runs_again_if_a_repair_leaves_it_without_a_note(workspace):
    cluster, node, client = alone(workspace, "large")

    def close_segment():
        store = files(node, "*.store")[-1]
        while files(node, "*.store")[-1] == store:
            client.produce("busy", bytes(MIB // 4))
        return store
    queue = Queue(cluster)
    queue.add(b"dead")
    own_pack(node, client)
    worker = queue.worker()
    worker.ask([rejected(worker.take()[0])], leave=True)
    packed = close_segment()
    client.produce("large", b"MARKMARK")
    queue.redrive(offsets=[0])
    damaged = close_segment()
    within(HANG, lambda: not packed.exists(), "the first note is packed away")
    equal(node.terminate(), 0)
    damaged.write_bytes(damaged.read_bytes().replace(b"MARKMARK", b"MARKMARX"))
    said = sites.run("distlogd", "verify", node.data, "--repair", "--confirm", damaged.parent.name)
    true("dead jobs may run again" in said, said)
    cluster.start([node]).leader(60)
    equal((handle(queue, 1), queue.counts()), ([b"dead"], {}))


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
