"""A queue whose workers a test plays over gRPC or HTTP, on each running server of the cluster in turn."""

import base64
import collections
import itertools
import json
import os

import grpc
from harness.checks import HANG, equal, within
from harness.clients import stubs, web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc

Job = collections.namedtuple("Job", "offset value attempt id")
Answer = collections.namedtuple("Answer", "receipt jobs not_accepted notes lease_ended")
numbers = itertools.count()
_clients = {}


class RefusedError(Exception):
    """A worker's request has failed, on either port."""

    def __init__(self, reason, message, is_retriable):
        super().__init__(f"{reason}: {message}")
        self.reason, self.message, self.is_retriable = reason, message, is_retriable


def refusal(call):
    """Runs a worker's request, which must fail."""
    try:
        answer = call()
    except RefusedError as error:
        return error
    raise AssertionError(f"did not fail but answered {answer!r}")


def client(node, who="root"):
    """One connection for each start of a server."""
    key = (node.address, node.pid, who)
    if key not in _clients:
        new = Client(node, who)
        new.queues = rpc.QueuesStub(new.channel)
        _clients.setdefault(key, new)  # other threads see it only when it is complete
    return _clients[key]


def record(value, **headers):
    """`headers` are id, delay or at."""
    return pb.Record(value=value, headers=[{"name": f"distlog-{name}", "value": text.encode()} for name, text in headers.items()])


def done(job, *outputs):
    """Each output is a log with a value or a record."""
    return pb.JobResult(offset=job.offset, outputs=[
        {"log": log, "record": record(each) if isinstance(each, bytes) else each} for log, each in outputs])


def failed(job, error="bad"):
    return pb.JobResult(offset=job.offset, error=error)


def put_off(job, milliseconds):
    return pb.JobResult(offset=job.offset, retry_after_ms=milliseconds)


def rejected(job, error="never"):
    return pb.JobResult(offset=job.offset, error=error, never_retry=True)


def values(jobs):
    return [job.value for job in jobs]


class Queue:
    """A new queue, and a log `out` for outputs."""

    def __init__(self, cluster, **config):
        self.cluster, self.name = cluster, f"q{next(numbers)}"
        self.out, self.turns = f"{self.name}-out", itertools.count()
        self.call("CreateQueue", pb.CreateQueueRequest, config=config)
        self.client().create(self.out)

    def node(self):
        running = [node for node in self.cluster.nodes if node.is_running()]
        return running[next(self.turns) % len(running)]

    def client(self):
        return client(self.node())

    def call(self, method, kind, **fields):
        return getattr(self.client().queues, method)(kind(queue=self.name, **fields), timeout=HANG)

    def add(self, *jobs):
        """Takes values or records."""
        records = [record(job) if isinstance(job, bytes) else job for job in jobs]
        return self.client().log.Produce(pb.ProduceRequest(log=self.name, records=records), timeout=HANG)

    def update(self, **config):
        return self.call("UpdateQueue", pb.UpdateQueueRequest, config=config)

    def info(self):
        def counted():
            info = self.call("DescribeQueue", pb.DescribeQueueRequest)
            return None if info.counting else info
        return within(HANG, counted, "the leader has read all jobs")

    def counts(self):
        """Only those that are not 0."""
        info = self.info()
        return {name: getattr(info, name) for name in ("ready", "delayed", "running", "dead") if getattr(info, name)}

    def await_workers(self, count):
        within(HANG, lambda: self.info().workers == count, f"the queue has {count} workers")

    def job(self, **name):
        return self.call("GetJob", pb.JobRequest, **name)

    def jobs(self, state, **fields):
        return self.call("ListJobs", pb.ListJobsRequest, state=state, **fields)

    def cancel(self, **name):
        return self.call("CancelJob", pb.JobRequest, **name)

    def redrive(self, **fields):
        return self.call("RedriveJobs", pb.RedriveJobsRequest, **fields)

    def change(self, action, **fields):
        """Takes all steps, and returns the number of jobs."""
        part = self.call("ChangeJobs", pb.ChangeJobsRequest, action=action, all=not {"ids", "offsets"} & set(fields), **fields)
        rest = {**fields, "position": part.position, "scope": part.scope}
        return part.count + (self.change(action, **rest) if part.more else 0)

    def set_schedule(self, name="s", dry_run=False, may_clear_value=False, **schedule):
        return self.call("SetSchedule", pb.SetScheduleRequest, schedule={"name": name, **schedule}, dry_run=dry_run,
                         may_clear_value=may_clear_value)

    def schedules(self):
        """The first page, by name."""
        return {info.schedule.name: info for info in self.call("ListSchedules", pb.ListSchedulesRequest).schedules}

    def run_schedule(self, name="s"):
        return self.call("RunSchedule", pb.ScheduleRequest, name=name)

    def delete_schedule(self, name="s"):
        return self.call("DeleteSchedule", pb.ScheduleRequest, name=name)

    def outputs(self):
        return self.client().read(self.out)

    def worker(self, port="grpc", who="root", node=None, **fields):
        return Worker(self, port, who, node, **fields)


class Worker:
    """Has the receipt and the jobs of its last answer. `fields` go into each request."""

    def __init__(self, queue, port, who="root", node=None, **fields):
        self.queue, self.port, self.who, self.node = queue, port, who, node
        self.fields = {"queue": queue.name, "worker": "w", "instance": os.urandom(8).hex().encode(),
                       "lease_ms": 3_000_000, **fields}
        self.receipt, self.jobs = b"", []

    def request(self, results=(), **fields):
        return pb.WorkQueueRequest(**{**self.fields, "receipt": self.receipt, "results": results, **fields})

    def send(self, request):
        """Sends a request without taking note of its answer."""
        return (self._grpc if self.port == "grpc" else self._http)(self.node or self.queue.node(), request)

    def ask(self, results=(), **fields):
        return self.accept(self.send(self.request(results, **fields)))

    def accept(self, answer):
        self.receipt, self.jobs = answer.receipt, answer.jobs
        return answer

    def take(self, results=(), **fields):
        """Asks until there are jobs, and returns them."""
        left = [results]
        return within(HANG, lambda: self.ask(left.pop() if left else (), wait_ms=2_000, **fields).jobs, "the worker gets jobs")

    def _grpc(self, node, request):
        try:
            answer = client(node, self.who).queues.WorkQueue(request, timeout=HANG + 60)
        except grpc.RpcError as error:
            failure = stubs.Failure(error)
            is_retriable = failure.code in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.RESOURCE_EXHAUSTED)
            raise RefusedError(failure.info and failure.info.reason, failure.message, is_retriable) from None
        jobs = [Job(job.record.offset, job.record.value, job.attempt,
                    next((header.value.decode() for header in job.record.headers if header.name == "distlog-id"), None))
                for job in answer.jobs]
        return Answer(answer.receipt, jobs, list(answer.not_accepted), list(answer.notes), answer.lease_ended)

    def _http(self, node, request):
        body = {"worker": request.worker, "instance": request.instance.decode() or None, "max": request.max or None,
                "receipt": base64.b64encode(request.receipt).decode(), "results": list(map(_json, request.results)),
                "wait": request.wait_ms / 1000, "lease": request.lease_ms / 1000 or None, "extend": request.extend,
                "leave": request.leave}
        answer = web.ask(web.port(node), "POST", f"/v1/queues/{request.queue}/work", json.dumps(body), None,
                         web.context(node.workspace.certificate(self.who)), timeout=HANG + 60)
        found = answer.json()
        if answer.status != 200:
            raise RefusedError(found.get("reason"), found["detail"], answer.status == 429 or answer.status >= 500)
        for each in found["records"]:
            equal((each["id"], each["log"]), (str(each["offset"]), request.queue), "the id and the log of a record")
        jobs = [Job(each["offset"], each["value"].encode(), each["attempt"], each.get("jobId")) for each in found["records"]]
        return Answer(base64.b64decode(found["receipt"]), jobs, [int(each["id"]) for each in found["notAccepted"]],
                      found["notes"], found["leaseEnded"] if request.extend else False)


def _json(result):
    body = {"id": str(result.offset)}
    if result.never_retry:
        return {**body, "reject": result.error}
    if result.retry_after_ms:
        return {**body, "retryAfter": result.retry_after_ms / 1000}
    if result.error:
        return {**body, "error": result.error}
    return {**body, "outputs": [{"log": output.log, "value": output.record.value.decode(),
                                 "headers": {header.name: header.value.decode() for header in output.record.headers}}
                                for output in result.outputs]}


def end_after_crash(cluster):
    """For `Checks.run`: without all servers, the later checks would only wait for their deadlines."""
    equal([node.id for node in cluster.nodes if not node.is_up()], [], "servers that have ended")
    return (cluster,)
