"""What feature level 9 stores, for released_formats.py and bucket/released_buckets.py.

Nothing that is compared expires with the date: the delay lasts for decades, and a lease ages only while a server leads.
An id window lasts a year at most, so the notes of finished jobs are only scanned.
"""

from typing import Any

from google.protobuf.json_format import MessageToDict
from harness import servers
from harness.checks import HANG, equal
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc

YEAR_MS = 365 * 86_400_000
LEASE_MS = 3_000_000


def add(client: Client, queue: str, value: str, **headers: str) -> int:
    record = pb.Record(value=value.encode(), headers=[pb.Header(name=f"distlog-{name}", value=text.encode())
                                                      for name, text in headers.items()])
    return client.log.Produce(pb.ProduceRequest(log=queue, record=record), timeout=HANG).offset


def work(client: Client, queue: str, instance: bytes, **fields: Any) -> pb.WorkQueueResponse:
    request = pb.WorkQueueRequest(queue=queue, worker="worker", instance=instance, lease_ms=LEASE_MS, **fields)
    return rpc.QueuesStub(client.channel).WorkQueue(request, timeout=HANG)


def queue_names(client: Client, ending: str) -> list[str]:
    listed = rpc.QueuesStub(client.channel).ListQueues(pb.ListQueuesRequest(), timeout=HANG).queues
    return [info.name for info in listed if info.name.endswith(ending)]


def fill(server: servers.Server, client: Client, copy: str) -> dict[str, Any]:
    """A paused queue with a job in each state, a dropped duplicate, and a plain job. Returns the running job's receipt."""
    queues, queue = rpc.QueuesStub(client.channel), f"{copy}-jobs"
    config = pb.QueueConfig(max_attempts=7, retry_delay_ms=1_234, processing_limit_ms=2 * LEASE_MS,
                            id_window_ms=YEAR_MS, max_jobs=999)
    queues.CreateQueue(pb.CreateQueueRequest(queue=queue, config=config), timeout=HANG)
    client.create(f"{copy}-results")
    for name in "handled", "dead", "discarded", "running", "cancelled":
        add(client, queue, name, id=name)
    add(client, queue, "later", id="later", delay=f"{29 * YEAR_MS}ms")
    add(client, queue, "duplicate", id="handled")
    add(client, queue, "plain")
    queues.CancelJob(pb.JobRequest(queue=queue, id="cancelled"), timeout=HANG)
    taken = work(client, queue, b"first", max=3, wait_ms=30_000)
    equal([job.record.offset for job in taken.jobs], [0, 1, 2], "the first jobs")
    results = [pb.JobResult(offset=0, outputs=[pb.JobOutput(log=f"{copy}-results", record=pb.Record(value=b"handled"))]),
               *(pb.JobResult(offset=offset, error="rejected", never_retry=True) for offset in (1, 2))]
    taken = work(client, queue, b"first", receipt=taken.receipt, results=results, wait_ms=30_000)
    equal([job.record.value for job in taken.jobs], [b"running"], "the next job")
    queues.RedriveJobs(pb.RedriveJobsRequest(queue=queue, ids=["discarded"], discard=True), timeout=HANG)
    queues.UpdateQueue(pb.UpdateQueueRequest(queue=queue, config=pb.QueueConfig(paused=pb.TOGGLE_ON)), timeout=HANG)
    return {"receipt": taken.receipt.hex()}


def content(server: servers.Server, client: Client) -> dict[str, Any]:
    """The settings and counts of these queues, and their dead and delayed jobs."""
    queues, found = rpc.QueuesStub(client.channel), {}
    for name in queue_names(client, ending="-jobs"):
        jobs = [MessageToDict(queues.GetJob(pb.JobRequest(queue=name, id=each), timeout=HANG)) for each in ("dead", "later")]
        info = queues.DescribeQueue(pb.DescribeQueueRequest(queue=name), timeout=HANG)
        found[f"queue {name}"] = {"config": MessageToDict(info.config), "jobs": jobs,
                                  "counts": [info.delayed, info.dead, info.handled, info.failures, info.duplicates]}
    return found


def clients_go_on(server: servers.Server, client: Client, copy: str, held: dict[str, Any], is_restored: bool) -> None:
    """Checks the state that no call lists, with what clients held when `copy` was written."""
    queues, queue = rpc.QueuesStub(client.channel), f"{copy}-jobs"
    receipt = bytes.fromhex(held["receipt"])
    answer = work(client, queue, b"first", receipt=receipt, results=[pb.JobResult(offset=3)], leave=True)
    equal(list(answer.not_accepted), [3] * is_restored, "the results that are not accepted")
    add(client, queue, "duplicate", id="dead")
    add(client, queue, "freed", id="cancelled")
    queues.UpdateQueue(pb.UpdateQueueRequest(queue=queue, config=pb.QueueConfig(paused=pb.TOGGLE_OFF)), timeout=HANG)
    expected, values, answer = {b"plain", b"freed", *[b"running"] * is_restored}, [], pb.WorkQueueResponse()
    while len(values) < len(expected):
        results = [pb.JobResult(offset=job.record.offset) for job in answer.jobs]
        answer = work(client, queue, b"second", receipt=answer.receipt, results=results, max=10, wait_ms=30_000)
        values += [job.record.value for job in answer.jobs]
    equal(sorted(values), sorted(expected), "the jobs that were due")
    results = [pb.JobResult(offset=job.record.offset) for job in answer.jobs]
    work(client, queue, b"second", receipt=answer.receipt, results=results, leave=True)
