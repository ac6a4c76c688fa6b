"""What compaction may remove from logs, and its alarm."""

from harness.checks import equal, within
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka.rawtransactions import Producer
from harness.storage.packedlogs import noise

# A word is a request, and a letter a record with that key. Capitals are tombstones, and a dot has no key.
LOGS = {"s-inner": "a.bc bb dbe c.e", "s-edges": "xy yab xZ YY", "s-gone": "", "s-topic@0": "pq rpqp", "s-topic@1": "uv u wV"}


class Model:
    """Writes logs in shared entries, and knows which records compaction leaves."""

    def __init__(self, client, logs):
        self.client, self.keys = client, {log: words.replace(" ", "") for log, words in logs.items()}
        self.topics = [log.removesuffix("@0") for log in logs if not log.endswith("@1")]
        for log in self.topics:
            client.create(log, partitions=2 if f"{log}@1" in logs else 0, content_type="text/plain")
        self.written, self.ends = [], dict.fromkeys(logs, 0)
        self.keeps_tombstones = False  # set by a check whose readers have not passed them
        for turn in range(max(len(words.split()) for words in logs.values())):
            client.produce_all(*(pb.ProduceRequest(log=log, records=[self._record(log, key) for key in word])
                                 for log, words in logs.items() for word in words.split()[turn:turn + 1]))

    def abort(self, connection, log):
        topic, _, partition = log.partition("@")
        equal(Producer(connection, topic).write(b"x", b"y", partition=int(partition or 0)).abort(), None)
        self.ends[log] += 2

    def _record(self, log, key):
        value = b"" if key.isupper() else noise(200, len(self.written)).hex().encode()
        self.written.append((log, self.ends[log], value))
        self.ends[log] += 1
        return pb.Record(key=key.lower().strip(".").encode(), value=value, has_null_value=key.isupper())

    def kept(self, *logs):
        """(log, offset, value) in the order of the commits."""
        def stays(keys):
            return keys[0] == "." or len(keys) == 1 or (
                (keys[0].islower() or self.keeps_tombstones) and keys[0].lower() not in keys[1:].lower())
        return [(log, at, value) for log, at, value in self.written if log in logs and stays(self.keys[log][at:])]

    def offsets(self, log, start=0):
        return [at for _, at, _ in self.kept(log) if at >= start]

    def compact(self):
        for log in self.topics:
            self.client.update(log, compact=pb.TOGGLE_ON, compact_after_ms=-1, tombstone_retention_ms=-1)
        within(60, lambda: self.is_compacted(self.client), "the logs are compacted")

    def is_compacted(self, client):
        removed = {info.name: info.removed_records for info in client.logs.ListLogs(pb.ListLogsRequest()).logs}
        return all(removed.get(log.removesuffix("@0")) == end - len(self.kept(log)) for log, end in self.ends.items())


def alarm(client):
    status = rpc.ClusterStub(client.channel).GetStatus(pb.GetStatusRequest(), timeout=30)
    return "".join(found.message for found in status.alarms if found.kind == "COMPACTION_LIMITED")
