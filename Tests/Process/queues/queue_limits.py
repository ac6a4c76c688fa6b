"""The limits of queues at their real sizes, on one server.

queue_limits.py [CHECK ...]
"""

# no test: it needs the optimized server, and some minutes
# long:

import collections
import concurrent.futures
import json
import sys

from harness import checks, clusters, servers
from harness.checks import HANG, equal, within
from harness.clients import web
from harness.clients.stubs import log_pb2 as pb
from harness.security.passwords import reason
from harness.workers.queueworkers import Queue, done, record, values

check = checks.Checks()
BATCH = 10_000


def started(workspace):
    return clusters.Cluster(workspace, 1, 1, flags=["--listen-http", "127.0.0.1:0"]).start().await_followers()


def await_alarm(cluster, kind):
    def kinds():
        return [alarm["kind"] for alarm in json.loads(cluster.client("cluster", "status", "-o", "json"))["alarms"]]
    within(60, lambda: kind in kinds(), f"the alarm {kind} is raised")


@check
def a_full_cluster_refuses_producers_while_workers_go_on(workspace):
    cluster = started(workspace)
    queues = [Queue(cluster) for _ in range(3)]
    for queue in queues[:2]:
        request = pb.ProduceRequest(log=queue.name, records=[record(b"job")] * BATCH)
        for _ in range(10_000_000 // BATCH):
            queue.client().log.Produce(request, timeout=HANG)
    equal([reason(lambda queue=queue: queue.add(b"refused")) for queue in queues], ["QUEUE_FULL"] * 3)
    await_alarm(cluster, "QUEUE_FULL")
    worker = queues[0].worker()
    jobs = worker.take([done(worker.take()[0], (queues[0].name, b"one"), (queues[0].name, b"two"))], max=2)
    worker.ask(list(map(done, jobs)), leave=True)
    queues[2].add(b"accepted")
    equal([queue.counts() for queue in queues], [{"ready": 9_999_999}, {"ready": 10_000_000}, {"ready": 1}])


@check
def beyond_six_million_ids_the_oldest_are_forgotten_with_an_alarm(workspace):
    cluster = started(workspace)
    queue, total = Queue(cluster, id_window_ms=86_400_000), 6_000_000 + BATCH
    request = pb.ProduceRequest(log=queue.name, records=[record(b"", id="0")] * BATCH)
    headers = [each.headers[0] for each in request.records]
    turn = queue.worker().request(max=1_000, wait_ms=2_000)
    for first in range(0, total, BATCH):
        if first == 5_000_000:
            equal(queue.info().id_window_shrunk, False)
        for number, header in enumerate(headers, first):
            header.value = b"%d" % number
        queue.client().log.Produce(request, timeout=HANG)
        left = BATCH
        while left or turn.results:
            turn.wait_ms = 2_000 if left else 0
            response = queue.client().queues.WorkQueue(turn, timeout=HANG)
            turn.receipt, left = response.receipt, left - len(response.jobs)
            del turn.results[:]
            for job in response.jobs:
                turn.results.add(offset=job.record.offset)
    await_alarm(cluster, "ID_WINDOW_SHRUNK")
    queue.add(record(b"remembered", id=str(total - 5_999_000)), record(b"forgotten", id="0"))
    equal([job.value for job in queue.worker().take(max=2)], [b"forgotten"])


@check
def beyond_ten_thousand_queues_a_creation_is_refused_until_one_is_deleted(workspace):
    cluster = started(workspace)
    queue = Queue(cluster)

    def create(number):
        return reason(lambda: queue.client().queues.CreateQueue(pb.CreateQueueRequest(queue=f"many-{number}"), timeout=HANG))
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        equal(collections.Counter(pool.map(create, range(10_009))), {None: 9_999, "TOO_MANY_LOGS": 10})
    cluster.client("queue", "create", "last", code=75, says="10000 queues, which is the limit")
    queue.add(b"job")
    node = cluster.leader()
    metrics = web.ask(web.port(node), path="/metrics", tls=web.context(workspace.certificate("root"))).body.decode()
    ready = [line for line in metrics.splitlines() if line.startswith("distlog_queue_jobs") and 'state="ready"' in line]
    equal((len(ready), ready[-1]), (1_001, 'distlog_queue_jobs{queue="(other)",state="ready"} 1'))
    equal(values(queue.worker().take()), [b"job"])
    cluster.client("queue", "delete", "many-0", "--yes")
    equal([create("new"), create("newer")], [None, "TOO_MANY_LOGS"])


if __name__ == "__main__":
    checks.give_up_after(1200)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
