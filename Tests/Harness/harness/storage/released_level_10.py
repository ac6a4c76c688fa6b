"""What feature level 10 stores, for released_formats.py and bucket/released_buckets.py.

Nothing that is compared changes with the date: each schedule's last job still waits, so its times add no other.
"""

from typing import Any

from google.protobuf.json_format import MessageToDict
from harness import servers
from harness.checks import HANG, equal
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage.released_level_9 import LEASE_MS, add, queue_names, work

SCHEDULES = [pb.Schedule(name="leap", cron="0 3 29 2 *", zone="Europe/Berlin", value=b"leap", headers={"team": "billing"}),
             pb.Schedule(name="yearly", every_seconds=365 * 86_400, value=b"yearly")]


def fill(server: servers.Server, client: Client, copy: str) -> dict[str, Any]:
    """A queue with a suspect, two schedules whose jobs wait, and a deleted schedule."""
    queues, queue = rpc.QueuesStub(client.channel), f"{copy}-timed"
    config = pb.QueueConfig(retry_delay_ms=3_600_000, processing_limit_ms=2 * LEASE_MS)
    queues.CreateQueue(pb.CreateQueueRequest(queue=queue, config=config), timeout=HANG)
    add(client, queue, "suspect", id="suspect")
    taken = work(client, queue, b"first", wait_ms=30_000)
    crash = pb.JobResult(offset=0, error="killed", crashed=True)
    work(client, queue, b"first", receipt=taken.receipt, results=[crash], leave=True)
    for schedule in *SCHEDULES, pb.Schedule(name="deleted", cron="0 3 29 2 *"):
        queues.SetSchedule(pb.SetScheduleRequest(queue=queue, schedule=schedule), timeout=HANG)
    queues.DeleteSchedule(pb.ScheduleRequest(queue=queue, name="deleted"), timeout=HANG)
    for schedule in SCHEDULES:
        queues.RunSchedule(pb.ScheduleRequest(queue=queue, name=schedule.name), timeout=HANG)
    return {}


def content(server: servers.Server, client: Client) -> dict[str, Any]:
    """The schedules and the suspect of each of these queues."""
    queues, found = rpc.QueuesStub(client.channel), {}
    for name in queue_names(client, ending="-timed"):
        schedules = [[MessageToDict(each.schedule), each.added, each.last_offset]
                     for each in queues.ListSchedules(pb.ListSchedulesRequest(queue=name), timeout=HANG).schedules]
        suspect = queues.GetJob(pb.JobRequest(queue=name, id="suspect"), timeout=HANG)
        found[f"queue {name}"] = {"schedules": schedules, "suspect": [suspect.attempts, suspect.error]}
    return found


def clients_go_on(server: servers.Server, client: Client, copy: str, held: dict[str, Any], is_restored: bool) -> None:
    """A schedule knows its waiting job, and the suspect runs again."""
    queues, queue = rpc.QueuesStub(client.channel), f"{copy}-timed"
    equal(queues.RunSchedule(pb.ScheduleRequest(queue=queue, name="leap"), timeout=HANG).changed, False, "a second job is added")
    queues.ChangeJobs(pb.ChangeJobsRequest(queue=queue, action=pb.JOB_RETRY, all=True), timeout=HANG)
    attempts, answer = {}, pb.WorkQueueResponse()
    while len(attempts) < 3:
        results = [pb.JobResult(offset=job.record.offset, retry_after_ms=3_600_000) for job in answer.jobs]
        answer = work(client, queue, b"second", receipt=answer.receipt, results=results, max=10, wait_ms=30_000)
        attempts |= {job.record.value: job.attempt for job in answer.jobs}
    equal(attempts, {b"suspect": 2, b"leap": 1, b"yearly": 1}, "the attempts")
    work(client, queue, b"second", receipt=answer.receipt, leave=True)
