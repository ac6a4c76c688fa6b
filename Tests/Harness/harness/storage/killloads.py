"""A producer and a reader for a server that is killed again and again."""

import random
import threading

import grpc

from harness import checks
from harness.clients import stubs
from harness.clients.stubs import log_pb2, log_pb2_grpc

LONG = 30  # seconds


class Producer:
    """A connection that writes until the server is gone."""

    # UNAVAILABLE comes from the killed server. Any other answer would be wrong.
    expected = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.CANCELLED)

    def __init__(self, name, seed, history, in_batches, in_calls):
        self.name, self.history = name, history
        self.in_batches, self.in_calls = in_batches, in_calls
        self.random = random.Random(seed)
        self.sequence = 0
        self.acknowledged = 0
        self.unanswered = 0
        self.problem = None

    def start(self, server, credentials):
        self.unanswered = 0
        self.thread = threading.Thread(target=self._run, args=(server.address, credentials), daemon=True)
        self.thread.start()

    def _run(self, address, credentials):
        try:
            with stubs.channel(address, credentials) as channel:
                (self._calls if self.in_calls else self._stream)(log_pb2_grpc.LogStub(channel))
        except grpc.RpcError as error:
            if error.code() not in self.expected:
                self.problem = f"producer {self.name}: {error.code()} {error.details()}"
        except Exception as error:
            self.problem = f"producer {self.name}: {error!r}"

    def filler(self, size):
        return b"x" * size

    def _values(self):
        """The records of the next request. It is usually small, and sometimes large."""
        count = self.random.randint(2, 40) if self.in_batches else 1
        values = []
        for _ in range(count):
            size = self.random.choice((0, 10, 100, 1000)) if self.random.random() < 0.98 else 50_000
            values.append(b"%s:%d:" % (self.name.encode(), self.sequence) + self.filler(size))
            self.sequence += 1
        self.history.sent(values)
        return values

    def _request(self, values):
        records = [log_pb2.Record(value=value) for value in values]
        if len(records) == 1:
            return log_pb2.ProduceRequest(record=records[0])
        return log_pb2.ProduceRequest(records=records)

    def _answered(self, values, answer):
        if answer.last_offset - answer.offset != len(values) - 1:
            raise AssertionError(f"{len(values)} records at {answer.offset}...{answer.last_offset}")
        self.history.acked(values, answer.offset)
        self.acknowledged += len(values)

    def _calls(self, log):
        while True:
            values = self._values()
            self.unanswered = 1
            self._answered(values, log.Produce(self._request(values), timeout=LONG))
            self.unanswered = 0

    def _stream(self, log):
        waiting, room = [], threading.Semaphore(64)

        def requests():
            while room.acquire(timeout=LONG):
                values = self._values()
                waiting.append(values)
                yield self._request(values)

        try:
            for place, answer in enumerate(log.ProduceStream(requests())):
                self._answered(waiting[place], answer)
                self.unanswered = len(waiting) - place - 1
                waiting[place] = None
                room.release()
        finally:
            room.release()


class Reader:
    """Reads the log: after each round the new records, at the end all of them."""

    def __init__(self, workspace):
        self.credentials = workspace.certificate("root")

    def read(self, server, first):
        found = []
        with self._channel(server) as channel:
            request = log_pb2.ConsumeRequest(
                offset=first, stop=log_pb2.STOP_END, max_records=10_000, max_bytes=1 << 20)
            for response in log_pb2_grpc.LogStub(channel).ConsumeStream(request, timeout=120):
                found += [(record.offset, record.value) for record in response.records]
        return found

    def start(self, server):
        """The lowest offset in the log."""
        with self._channel(server) as channel:
            return log_pb2_grpc.LogsStub(channel).DescribeLog(log_pb2.DescribeLogRequest(), timeout=LONG).start_offset

    def read_kept(self, server):
        """The log's start, and all records from there. Tries again if retention moves the start during the read."""
        for _ in range(20):
            start = self.start(server)
            try:
                return start, self.read(server, start)
            except grpc.RpcError as error:
                checks.equal(error.code(), grpc.StatusCode.OUT_OF_RANGE, "code of a read")
        raise AssertionError("the log's start moves all the time")

    def _channel(self, server):
        return stubs.channel(server.address, self.credentials, **{"grpc.max_receive_message_length": -1})
