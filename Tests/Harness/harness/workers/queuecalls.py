"""The gRPC calls of a queue with one worker."""

import json

from harness.checks import HANG, equal, within
from harness.clients import web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkaclients


class Queue:
    """A new queue with one worker. All calls go to a follower."""

    def __init__(self, cluster, name, **config):
        leader = cluster.leader()
        self.node = next(node for node in cluster.nodes if node is not leader)
        self.name, self.client, self.receipt, self.starts = name, Client(self.node), b"", 0
        self.stub = rpc.QueuesStub(self.client.channel)
        self.stub.CreateQueue(pb.CreateQueueRequest(queue=name, config=config), timeout=HANG)

    def add(self, *jobs, suffix="", **fields):
        return self.client.log.Produce(pb.ProduceRequest(log=self.name + suffix, records=jobs, **fields), timeout=HANG)

    def work(self, **fields):
        answer = self.stub.WorkQueue(pb.WorkQueueRequest(
            queue=self.name, worker="w", instance=b"%d" % self.starts, receipt=self.receipt, lease_ms=600_000,
            **fields), timeout=HANG)
        self.receipt = answer.receipt
        return [job.record for job in answer.jobs]

    def take(self, most=1):
        return within(HANG, lambda: self.work(max=most, wait_ms=1000), "a job comes")

    def handle(self, count):
        """Returns the values."""
        values = []
        while len(values) < count:
            jobs = self.take(count - len(values))
            values += [job.value for job in jobs]
            self.work(results=[{"offset": job.offset} for job in jobs], leave=True)
            self.receipt, self.starts = b"", self.starts + 1
        return values

    def stored(self):
        return kafkaclients.stored(self.node, self.name)

    def post(self, path, *lines, status=200, **headers):
        answer = web.ask(self.node.http_port, "POST", f"/v1/{path}", "\n".join(map(json.dumps, lines)),
                         {name.replace("_", "-"): value for name, value in headers.items()}, self.tls())
        equal(answer.status, status, f"the status of {path} ({answer.body[:300]})")
        return answer

    def tls(self):
        return web.context(self.node.workspace.certificate("root"))


def job(value=b"v", **headers):
    return pb.Record(value=value, headers=[{"name": f"distlog-{name}", "value": text.encode()} for name, text in headers.items()])
