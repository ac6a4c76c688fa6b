"""A stock gRPC client with short calls for named logs."""

import time

from harness import testclock
from harness.clients import stubs
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc


class Client:
    """Calls one server."""

    def __init__(self, server, who="root"):
        self.channel = stubs.channel(server.address, server.workspace.certificate(who))
        self.log, self.logs, self.cursors = rpc.LogStub(self.channel), rpc.LogsStub(self.channel), rpc.CursorsStub(self.channel)

    def create(self, name, **config):
        return self.logs.CreateLog(pb.CreateLogRequest(name=name, config=pb.LogConfig(**config)), timeout=30)

    def update(self, name, **config):
        return self.logs.UpdateLog(pb.UpdateLogRequest(name=name or "default", config=pb.LogConfig(**config)), timeout=30)

    def delete(self, name):
        self.logs.DeleteLog(pb.DeleteLogRequest(name=name), timeout=30)

    def truncate(self, name, before):
        return self.logs.TruncateLog(pb.TruncateLogRequest(name=name or "default", before_offset=before), timeout=30)

    def describe(self, name):
        return self.logs.DescribeLog(pb.DescribeLogRequest(name=name), timeout=30)

    def explicit(self, name):
        """The name for a log's offsets: `orders@0` for the first of several partitions."""
        return f"{name}@0" if "@" not in name and self.describe(name).config.partitions > 1 else name

    def offsets(self, name):
        info = self.describe(name)
        return info.start_offset, info.end_offset

    def names(self, **fields):
        answer = self.logs.ListLogs(pb.ListLogsRequest(**fields), timeout=30)
        return [log.name for log in answer.logs], answer.more

    def produce(self, log, *values, **fields):
        return self.log.Produce(request(log, *values, **fields), timeout=30)

    def produce_all(self, *requests, timeout=30):
        return self.log.ProduceAll(pb.ProduceAllRequest(requests=requests), timeout=timeout).responses

    def stream(self, timeout=60, **fields):
        return self.log.ConsumeStream(pb.ConsumeRequest(**{"max_records": 1000, **fields}), timeout=timeout)

    def read(self, log, **fields):
        fields = {"start": pb.START_EARLIEST, "consistency": pb.READ_LINEARIZABLE, **fields}
        return [record.value for answer in self.stream(log=log, stop=pb.STOP_END, **fields) for record in answer.records]

    def in_order(self, *logs, **fields):
        """Returns (log, offset, value) of each record, and the responses."""
        answers = list(self.stream(logs=logs, stop=pb.STOP_END, consistency=pb.READ_LINEARIZABLE, **fields))
        return [(answer.log, record.offset, record.value) for answer in answers
                for record in ([answer.record] if answer.HasField("record") else answer.records)], answers


@testclock.idle_time()
@testclock.with_date()
def expiring(call, name, seconds):
    """Creates or updates a log so that it expires soon. Servers refuse a time that has passed."""
    call(name, expires_unix_nano=time.time_ns() + seconds * 10**9)


def request(log, *values, **fields):
    return pb.ProduceRequest(log=log, records=[pb.Record(value=value) for value in values], **fields)
