"""Queues when the leader dies, hangs or stops, when the disks are full, and after a restore.

queue_faults.py [CHECK ...]
"""

# more:

import concurrent.futures
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys

import confluent_kafka as confluent

from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas
from harness.security.passwords import reason
from harness.workers.queueworkers import (
    Queue, RefusedError, client, done, end_after_crash, failed, record, refusal, rejected, values)

check = checks.Checks()


def restart(cluster, *flags):
    for node in cluster.nodes:
        node.terminate()
    usual = [node.flags for node in cluster.nodes]
    for node in cluster.nodes:
        node.flags = [*node.flags, *flags]
    cluster.start()
    for node, own in zip(cluster.nodes, usual, strict=True):
        node.flags = own
    cluster.await_followers()


@check
def a_job_behind_an_open_transaction_is_not_called_absent(cluster):
    queue, leader = Queue(cluster), cluster.await_brokers().leader()
    producer = confluent.Producer(cluster.librdkafka(transactional_id="hides", transaction_timeout_ms=900_000))
    producer.init_transactions(HANG)
    producer.begin_transaction()
    producer.produce(queue.name, b"open")
    equal(producer.flush(HANG), 0)
    offset = queue.add(record(b"behind", id="behind")).offset
    by_id, by_offset = pb.JobRequest(queue=queue.name, id="behind"), pb.JobRequest(queue=queue.name, offset=offset)
    own, forwarding = client(leader).queues, client(next(node for node in cluster.nodes if node is not leader)).queues
    calls = [(own.GetJob, by_id), (own.GetJob, by_offset), (own.CancelJob, by_id), (forwarding.GetJob, by_id)]
    answers = [method.future(name, timeout=HANG) for method, name in calls]
    equal([reason(answer.result) for answer in answers], ["TRANSACTION_OPEN"] * 4)
    producer.abort_transaction(HANG)
    equal(values(queue.worker().take(max=2)), [b"behind"])
    equal(queue.job(id="behind").offset, offset)


@check
def a_new_leader_repeats_no_running_job_and_loses_none(cluster):
    queue = Queue(cluster, retry_delay_ms=3_600_000)
    queue.add(b"dead", b"fails", record(b"handled", id="h"), b"running", b"ready", record(b"delayed", delay="1h", id="d"))
    worker = queue.worker()
    dead, fails, handled = worker.take(max=3)
    request = worker.request([rejected(dead), failed(fails), done(handled, (queue.out, b"handled"))])
    answer = worker.accept(worker.send(request))
    queue.add(record(b"soon", delay="1s"))
    leader = cluster.leader()
    leader.kill()
    cluster.await_followers()
    equal(worker.send(request)[:2], answer[:2], "the receipt and the jobs of a repeat")
    queue.add(record(b"repeat", id="h"), record(b"repeat", id="d"))
    other = queue.worker("http")
    equal(values(other.take()) + values(other.take([done(other.jobs[0])])), [b"ready", b"soon"])
    equal(other.ask([done(other.jobs[0])]).jobs, [])
    equal(worker.ask([done(worker.jobs[0], (queue.out, b"running"))]).not_accepted, [])
    equal((queue.counts(), queue.outputs()), ({"dead": 1, "delayed": 2}, [b"handled", b"running"]))
    equal([(job.attempts, job.error) for job in (queue.job(offset=0), queue.job(offset=1))], [(1, "never"), (1, "bad")])
    cluster.start([leader]).await_followers()


def ends_or_goes_on(queue, workers, fault):
    """Each worker waits during the fault. It gets a job afterwards, if need be by repeating its request."""
    def work(worker):
        request = worker.request(wait_ms=60_000)

        def ask():
            try:
                return worker.send(request).jobs
            except RefusedError as error:
                true(error.is_retriable, f"{error} is retriable")
            except OSError:
                equal(worker.port, "http", "the port of a closed connection")
            worker.node = next(node for node in queue.cluster.nodes if node.is_running() and node is not worker.node)
            return None
        return within(HANG, ask, "the worker gets a job")[0]
    with concurrent.futures.ThreadPoolExecutor(len(workers)) as pool:
        waiting = [pool.submit(work, worker) for worker in workers]
        queue.await_workers(len(workers))
        fault()
        # Long before their waits are over.
        queue.await_workers(len(workers))
        queue.add(*[b"job"] * len(workers))
        equal(sorted((job.offset, job.attempt) for job in (each.result() for each in waiting)),
              [(offset, 1) for offset in range(len(workers))])


@check
def workers_do_not_wait_for_a_leader_that_hangs(cluster):
    queue, leader = Queue(cluster), cluster.leader()
    followers = [node for node in cluster.nodes if node is not leader]

    def hang():
        leader.freeze()
        within(HANG, lambda: cluster.leader(among=followers), "another server leads")
    try:
        ends_or_goes_on(queue, [queue.worker(port, node=node) for port in ("grpc", "http") for node in followers], hang)
    finally:
        leader.signal(signal.SIGCONT)
    cluster.await_followers()


@check
def waiting_workers_do_not_delay_a_stop(cluster):
    for leads in False, True:
        queue, leader = Queue(cluster), cluster.leader()
        stopped = next(node for node in cluster.nodes if (node is leader) == leads)

        def stop(stopped=stopped):
            equal(stopped.terminate(), 0)
            cluster.await_followers()
        ends_or_goes_on(queue, [queue.worker(port, node=node) for port in ("grpc", "http") for node in cluster.nodes], stop)
        cluster.start([stopped]).await_followers()


@check
def jobs_are_read_from_packs(cluster):
    queue = Queue(cluster, paused=pb.TOGGLE_ON)
    jobs = [b"%04d" % number * 50 for number in range(300)]
    queue.add(*jobs)
    for offset in 0, 150:
        queue.cancel(offset=offset)
    segments = [max(node.data.glob("logs/*/*.store")) for node in cluster.nodes]
    queue.client().create("filler", retention_records=1)
    for _ in range(24):
        queue.client().produce("filler", bytes(1 << 19))
    within(60, lambda: not any(path.exists() for path in segments), "the segments are packed")
    queue.update(paused=pb.TOGGLE_OFF)
    equal(queue.job(offset=299).record.value, jobs[299])
    equal(values(queue.worker().take(max=200) + queue.worker("http").take(max=200)), jobs[1:150] + jobs[151:])


@check
def a_job_that_cannot_be_read_uses_no_attempt(cluster):
    queue, leader = Queue(cluster), cluster.leader()
    queue.add(b"a damaged job")
    equal(queue.counts(), {"ready": 1})

    def damage():
        for path in leader.data.glob("logs/*/*.store"):
            with contextlib.suppress(FileNotFoundError), open(path, "r+b") as store:
                if (position := store.read().find(b"a damaged job")) >= 0:
                    return os.pwrite(store.fileno(), b"!", position)
        return None
    within(HANG, damage, "the leader has stored the job")
    worker, said = queue.worker(), []

    def ask():
        try:
            said.extend(worker.ask(wait_ms=2_000).notes)
        except RefusedError as error:
            true(error.is_retriable, f"{error} is retriable")
            said.append(error.message)
        return worker.jobs
    equal([(job.value, job.attempt) for job in within(HANG, ask, "the job is repaired")], [(b"a damaged job", 1)])
    true(said, "the worker has got the job without a delay")
    cluster.await_followers()


@check
def on_full_disks_jobs_end_and_other_results_wait(cluster):
    queue = Queue(cluster, max_jobs=3)
    queue.add(b"plain", b"with an output", b"leased later")
    # Records need the whole mark free, and the ends of jobs half of it.
    restart(cluster, "--storage-full", str(shutil.disk_usage(cluster.workspace.path).free * 7 // 5))
    within(HANG, lambda: reason(lambda: queue.client().produce(queue.out, b"")) == "DISK_FULL", "writes are refused")
    before = queue.outputs()
    worker = queue.worker()
    (job,) = worker.take([done(worker.take()[0])])
    request = worker.request([done(job, (queue.out, b"output"))])
    error = refusal(lambda: worker.send(request))
    equal((error.reason, error.is_retriable, values(queue.worker("http").take())), ("DISK_FULL", True, [b"leased later"]))
    restart(cluster)
    queue.add(b"fills the queue")
    equal((worker.send(request).not_accepted, queue.outputs(), queue.info().failures), ([], [*before, b"output"], 0))


@check
def a_restore_ends_all_leases_and_receipts(cluster):
    queue = Queue(cluster, max_jobs=3)
    queue.add(b"running", record(b"delayed", delay="1h"))
    early, late = queue.worker(), queue.worker("http")
    early.take()
    backup = cluster.workspace.path / "backup"
    cluster.client("backup", str(backup))
    queue.add(b"lost")
    late.take()
    for node in cluster.nodes:
        node.kill()
        shutil.rmtree(node.data)
    node = cluster.nodes[0]
    subprocess.run([servers.program("distlogd"), "restore", backup, "--data-dir", node.data], check=True, capture_output=True)
    node.expect, cluster.seeds = 1, [node.address]
    cluster.start([node]).await_followers()
    queue.add(b"same offset")
    jobs = []
    while len(jobs) < 2:
        jobs += queue.worker().take()
    equal(sorted((job.offset, job.value, job.attempt) for job in jobs), [(0, b"running", 1), (2, b"same offset", 1)])
    equal([old.ask([done(old.jobs[0], (queue.out, b"old"))]).not_accepted for old in (early, late)], [[0], [2]])
    equal((queue.outputs(), queue.counts(), queue.job(offset=1).state), ([], {"running": 2, "delayed": 1}, pb.JOB_DELAYED))

    def alarms():
        return [alarm["kind"] for alarm in json.loads(cluster.client("cluster", "status", "-o", "json"))["alarms"]]
    within(HANG, lambda: "QUEUE_FULL" in alarms(), "the full queue raises its alarm")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(lambda: reason(lambda: queue.call("WorkQueue", pb.WorkQueueRequest, worker="w", wait_ms=60_000)))
        queue.await_workers(3)
        equal(node.terminate(), 0)
        true(waiting.result() in (None, "OUTCOME_UNKNOWN"), f"the only server ends a wait with {waiting.result()}")


if __name__ == "__main__":
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        cluster = kafkas.Cluster(workspace, flags=[*clusters.CALM, "--storage-segment-bytes", "1MiB"])
        sys.exit(check.run(cluster.start().await_followers(), only=sys.argv[1:],
                           renew=end_after_crash))
