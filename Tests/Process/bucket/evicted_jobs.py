"""Jobs of a queue that only the bucket has."""
# ci:

import sys

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.scenarios import scenario
from harness.checks import equal, true, within
from harness.clients.stubs import log_pb2 as pb
from harness.storage.packedlogs import noise
from harness.storage.packfiles import files
from harness.workers.queueworkers import Queue, done, record, rejected

check = checks.Checks()
VALUES = [noise(300_000, number) for number in range(4)]


@check
@scenario
def a_new_leader_runs_them_when_the_store_is_back(workspace, bucket):
    flags = ["--storage-segment-bytes", "1MiB", *clusters.CALM, *bucket.flags(interval="300ms", local_bytes="0")]
    cluster = clusters.Cluster(workspace, flags=flags).start().await_followers()
    queue = Queue(cluster)
    queue.add(b"dead")
    worker = queue.worker()
    worker.ask([rejected(worker.take()[0])])
    queue.add(VALUES[0], record(VALUES[1], id="named"), record(VALUES[2], delay="100ms"), record(b"late", delay="1h"))
    segments = [path for node in cluster.nodes for path in files(node, "*.store")]
    for _ in range(3):
        queue.client().produce(queue.out, noise(600_000, 9))
    within(30, lambda: not any(path.exists() for path in segments) and not any(files(node, "*.pack") for node in cluster.nodes),
           "all servers have evicted the jobs")
    with bucket.proxy.down():
        cluster.leader().kill()
        cluster.await_followers()
        queue.add(record(b"repeat", id="named"), VALUES[3])
        true(queue.call("DescribeQueue", pb.DescribeQueueRequest).counting, "the leader says that its counts are incomplete")
    taken = []
    while len(taken) < len(VALUES):
        taken += worker.take(list(map(done, worker.jobs)), max=2)
    worker.ask(list(map(done, worker.jobs)))
    true(sorted(job.value for job in taken) == sorted(VALUES), "each due job has run once")
    equal(({job.attempt for job in taken}, queue.counts()), ({1}, {"dead": 1, "delayed": 1}))
    equal((queue.job(offset=0).error, queue.info().duplicates), ("never", 1))


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as space, buckets.Store(space) as minio:
        sys.exit(check.run(minio, only=sys.argv[1:]))
