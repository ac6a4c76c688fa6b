"""Jobs of a queue that only the bucket has."""
# ci:
# long:

import sys

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.scenarios import scenario
from harness.checks import HANG, equal, true, within
from harness.clients.stubs import log_pb2 as pb
from harness.security.passwords import reason
from harness.storage.packedlogs import noise
from harness.storage.packfiles import alarms, files
from harness.workers.queueworkers import Queue, client, done, failed, record, rejected

check = checks.Checks()
VALUES = [noise(300_000, number) for number in range(4)]


def evict(cluster, queue):
    """Evicts all that has been written so far."""
    segments = [path for node in cluster.nodes for path in files(node, "*.store")]
    for _ in range(3):
        queue.client().produce(queue.out, noise(600_000, 9))
    within(30, lambda: not any(path.exists() for path in segments) and not any(files(node, "*.pack") for node in cluster.nodes),
           "all servers have evicted the jobs")


def handle(worker, count):
    """Returns the value and the attempt of each job, sorted."""
    taken = []
    while len(taken) < count:
        taken += worker.take([done(job, (worker.queue.name + "-ran", job.value)) for job in worker.jobs], max=10)
    equal(worker.ask([done(job, (worker.queue.name + "-ran", job.value)) for job in worker.jobs]).jobs, [], "further jobs")
    return sorted((job.value, job.attempt) for job in taken)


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
    evict(cluster, queue)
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


@check
@scenario
def while_the_store_is_down_local_jobs_without_an_id_and_retries_begin(workspace, bucket):
    flags = ["--storage-segment-bytes", "1MiB", *clusters.CALM, *bucket.flags(interval="300ms", local_bytes="0")]
    count = checks.scaled(1, 3)
    cluster = clusters.Cluster(workspace, count, count, flags=flags).start().await_followers()
    # Of the first queue only a note is evicted, of the second only jobs.
    queues = emptied, backlog = Queue(cluster, retry_delay_ms=1), Queue(cluster, retry_delay_ms=1)
    emptied.add(record(b"ended", id="ended"))
    worker = emptied.worker()
    worker.ask([done(worker.take()[0])], leave=True)
    backlog.add(b"evicted", record(b"evicted and delayed", delay="1ms"), record(b"evicted and named", id="ended"))
    evict(cluster, emptied)
    for queue in queues:
        queue.client().create(f"{queue.name}-ran")
    with bucket.proxy.down():
        for queue in queues:
            queue.add(b"old", record(b"old and delayed", delay="1ms"), record(b"old and named", id="old"))
        leader = cluster.leader()
        leader.kill()
        cluster.start([leader]).lead(leader).await_followers()
        for queue in queues:
            queue.add(record(b"repeat", id="ended"), record(b"new and named", id="new"))
            queue.add(b"new", record(b"new and delayed", delay="1ms"))
            worker = queue.worker()
            equal(handle(worker, 4), [(value, 1) for value in (b"new", b"new and delayed", b"old", b"old and delayed")])
            queue.add(b"fails once")
            worker.ask([failed(worker.take()[0])], leave=True)
            equal(handle(queue.worker(), 1), [(b"fails once", 2)])
        within(HANG, lambda: "QUEUE_UNREADABLE" in alarms(leader), "the alarm is raised")
        stub = client(leader).queues
        answers = [method.future(pb.JobRequest(queue=queue.name, id="ended"), timeout=HANG)
                   for queue in queues for method in (stub.GetJob, stub.CancelJob)]
        equal([reason(answer.result) for answer in answers], ["NOT_READY"] * 4)
    named = [b"new and named", b"old and named"]
    for queue, rest in (emptied, named), (backlog, [b"evicted", b"evicted and delayed", b"evicted and named", *named]):
        equal(handle(queue.worker(), len(rest)), [(value, 1) for value in rest])
        equal((queue.counts(), queue.info().duplicates), ({}, 1))
        equal(sorted(queue.client().read(f"{queue.name}-ran")),
              sorted([*rest, b"new", b"new and delayed", b"old", b"old and delayed", b"fails once"]))
    within(HANG, lambda: "QUEUE_UNREADABLE" not in alarms(leader), "the alarm ends")


@check
@scenario
def a_local_job_passes_thousands_of_evicted_ones_that_the_leader_knows(workspace, bucket):
    flags = ["--storage-segment-bytes", "1MiB", *clusters.CALM, *bucket.flags(interval="300ms", local_bytes="0")]
    cluster = clusters.Cluster(workspace, 1, 1, flags=flags).start().await_followers()
    queue, count = Queue(cluster), checks.scaled(5_000, 10_000)
    for first in range(0, count, 1_000):
        queue.add(*(record(b"evicted", id=str(number)) for number in range(first, first + 1_000)))
    equal(queue.counts(), {"ready": count})
    evict(cluster, queue)
    worker = queue.worker()
    with bucket.proxy.down():
        queue.add(b"local")
        equal([(job.offset, job.attempt) for job in worker.take()], [(count, 1)])
        within(HANG, lambda: "QUEUE_UNREADABLE" in alarms(cluster.nodes[0]), "the alarm is raised")
    taken = []
    while len(taken) < count:
        taken += worker.take(list(map(done, worker.jobs)), max=1_000)
    worker.ask(list(map(done, worker.jobs)))
    true(sorted((job.offset, job.attempt) for job in taken) == [(offset, 1) for offset in range(count)], "each job has run once")
    equal((queue.counts(), queue.info().handled), ({}, count + 1))
    within(HANG, lambda: "QUEUE_UNREADABLE" not in alarms(cluster.nodes[0]), "the alarm ends")


@check
@scenario
def they_are_retried_and_purged_from_the_store(workspace, bucket):
    flags = ["--storage-segment-bytes", "1MiB", *clusters.CALM, *bucket.flags(interval="300ms", local_bytes="0")]
    cluster = clusters.Cluster(workspace, 1, 1, flags=flags).start().await_followers()
    queue = Queue(cluster, retry_delay_ms=3_600_000)
    queue.add(b"dead", b"retrying", record(b"ready", id="ready"))
    equal(queue.counts(), {"ready": 3})
    worker = queue.worker()
    dead, retrying = worker.take(max=2)
    worker.ask([rejected(dead), failed(retrying, "down")], leave=True)
    equal(queue.counts(), {"dead": 1, "delayed": 1, "ready": 1})
    evict(cluster, queue)
    with bucket.proxy.down():
        equal(queue.change(pb.JOB_DISCARD), 1)
    equal((queue.change(pb.JOB_RETRY, error="down"), queue.job(offset=1).error), (1, "down"))
    equal((queue.change(pb.JOB_PURGE), queue.counts(), queue.info().bytes), (2, {}, 0))


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as space, buckets.Store(space) as minio:
        sys.exit(check.run(minio, only=sys.argv[1:]))
