"""Single Kafka requests, encoded and decoded by kafka-python. Fields have the specification's names, in snake case."""

import collections
import socket
import struct

from kafka import errors
from kafka.protocol import admin, consumer, metadata, producer, sasl
from kafka.record import MemoryRecords
from kafka.record.default_records import DefaultRecordBatchBuilder

from harness import checks
from harness.storage import crc32c

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
# The newest version of each request that the server serves.
NEWEST = {
    "AlterConfigs": 2, "ApiVersions": 4, "CreatePartitions": 3, "CreateTopics": 7, "DeleteGroups": 2, "DeleteRecords": 2,
    "DeleteTopics": 6, "DescribeAcls": 3, "DescribeCluster": 2, "DescribeConfigs": 4, "DescribeGroups": 6,
    "DescribeLogDirs": 4, "Fetch": 17, "FindCoordinator": 6, "Heartbeat": 4, "IncrementalAlterConfigs": 1,
    "InitProducerId": 5, "JoinGroup": 9, "LeaveGroup": 5, "ListGroups": 5, "ListOffsets": 11, "Metadata": 12,
    "OffsetCommit": 9, "OffsetDelete": 0, "OffsetFetch": 9, "OffsetForLeaderEpoch": 4, "Produce": 11, "SaslAuthenticate": 2,
    "SaslHandshake": 1, "SyncGroup": 5, "AddOffsetsToTxn": 4, "AddPartitionsToTxn": 3, "DescribeProducers": 0,
    "DescribeTransactions": 0, "EndTxn": 4, "ListTransactions": 2, "TxnOffsetCommit": 4, "WriteTxnMarkers": 1,
    "CreateAcls": 3, "DeleteAcls": 3, "DescribeUserScramCredentials": 0, "AlterUserScramCredentials": 0,
    "DescribeQuorum": 2, "ListConfigResources": 1}
# The default: the last one that names topics by name, and asks about one group. Upgrade tests also send these to 1.2.
VERSIONS = {**NEWEST, "Fetch": 12, "DeleteTopics": 5, "OffsetFetch": 7, "FindCoordinator": 3, "ListOffsets": 9,
            "DescribeGroups": 5}
TIMEOUT_MS = int(checks.HANG * 1000)

Record = collections.namedtuple("Record", "value key headers timestamp", defaults=[None, (), None])
Header = collections.namedtuple("Header", "base_offset length leader_epoch magic crc attributes last_offset_delta "
                                          "base_timestamp max_timestamp producer_id epoch sequence count")
HEADER = struct.Struct(">qiibIhiqqqhii")


def error(answer):
    """The name of an answer's error code, such as NOT_COORDINATOR. None for success."""
    # kafka-python has the former name of 6.
    return {0: None, 6: "NOT_LEADER_OR_FOLLOWER"}.get(answer.error_code, errors.for_code(answer.error_code).message)


def request(api, version=None, /, **fields):
    """The request `api`, such as "Metadata". Nested structures are dictionaries. Missing fields have their defaults."""
    version = VERSIONS[api] if version is None else version

    def build(kind, values):
        for name, field in kind.fields.items():
            if field.is_struct_array() and values.get(name):
                values = {**values, name: [build(field.data_class, item) for item in values[name]]}
        return kind(version=version, **values)
    module = next(module for module in (admin, consumer, metadata, producer, sasl) if hasattr(module, f"{api}Request"))
    return build(getattr(module, f"{api}Request"), fields)


def batch(*records, codec="none", producer_id=-1, epoch=-1, sequence=-1, transactional=False):
    """A record batch of values or `Record`s. It stays uncompressed if the codec does not make it smaller."""
    builder = DefaultRecordBatchBuilder(2, CODECS.index(codec), transactional, producer_id, epoch, sequence, 1 << 30)
    for place, record in enumerate(records):
        record = record if isinstance(record, Record) else Record(record)
        builder.append(place, record.timestamp, record.key, record.value, list(record.headers))
    return bytes(builder.build())


def varint(number, padded=False):
    """With `padded`, it has one byte more than it needs."""
    number, groups = number << 1 ^ number >> 63, []
    while number or not groups:
        groups.append(number & 0x7F)
        number >>= 7
    groups += [0] * padded
    return bytes([group | 0x80 for group in groups[:-1]] + groups[-1:])


def header(data):
    return Header(*HEADER.unpack_from(data))


def altered(data, payload=None, **fields):
    """A batch with other bytes after its header, or other fields of `Header`. Length and checksum fit unless they are given."""
    payload = data[HEADER.size:] if payload is None else payload
    head = header(data)._replace(length=HEADER.size - 12 + len(payload))._replace(**fields)
    return HEADER.pack(*head._replace(crc=fields.get("crc", crc32c.of(HEADER.pack(*head)[21:], payload)))) + payload


def batches(partition):
    """The bytes of each batch in a partition of a Fetch response."""
    found, rest = [], bytes(partition.records or b"")
    while rest:
        size = 12 + header(rest).length
        checks.true(HEADER.size < size <= len(rest), f"a batch states {size} bytes, and {len(rest)} are left")
        found.append(rest[:size])
        rest = rest[size:]
    return found


def records(partition):
    """The records in a partition of a Fetch response, with offset, key, value, headers and timestamp."""
    found, batches = [], MemoryRecords(bytes(partition.records or b""))
    while (one := batches.next_batch()) is not None:
        checks.true(one.validate_crc(), "a fetched batch has a wrong checksum")
        found.extend(one)
    return found


class Connection:
    """Raises ConnectionError once the server has closed it."""

    def __init__(self, host, port, tls=None):
        self.socket = socket.create_connection((host, port), timeout=checks.HANG)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self._sent, self._unanswered = 0, collections.deque()
        self.client_id = "tests"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()

    def send(self, api, version=None, /, **fields):
        message = request(api, version, **fields)
        self._sent += 1
        message.with_header(self._sent, self.client_id)
        self.socket.sendall(message.encode(header=True, framed=True))
        if message.expect_response():
            self._unanswered.append(message.header)

    def receive(self):
        """The response to the oldest unanswered request."""
        frame, header = self.frame(), self._unanswered.popleft()
        checks.equal(struct.unpack_from(">i", frame)[0], header.correlation_id, "correlation id")
        return header.get_response_class().decode(frame, header=True)

    def ask(self, api, version=None, /, **fields):
        self.send(api, version, **fields)
        return self.receive()

    def frame(self):
        """The bytes of the next response, without its length."""
        return self._read(struct.unpack(">i", self._read(4))[0])

    def _read(self, count):
        data = bytearray()
        while len(data) < count:
            if not (more := self.socket.recv(count - len(data))):
                raise ConnectionError("the server closed the connection")
            data += more
        return bytes(data)

    def quorum(self, version: int | None = None, topic: str = "__cluster_metadata") -> admin.DescribeQuorumResponse:
        return self.ask("DescribeQuorum", version, topics=[{"topic_name": topic, "partitions": [{"partition_index": 0}]}])

    # Requests for one topic or partition. Each returns that part of the response.

    def create(self, topic, partitions=1, configs=None):
        return self.ask("CreateTopics", timeout_ms=TIMEOUT_MS, topics=[{
            "name": topic, "num_partitions": partitions, "replication_factor": -1,
            "configs": [{"name": name, "value": value} for name, value in (configs or {}).items()]}]).topics[0]

    def produce(self, topic, data, partition=0, version=None, **more):
        return self.ask("Produce", version, acks=-1, timeout_ms=TIMEOUT_MS, **more, topic_data=[
            {"name": topic, "partition_data": [{"index": partition, "records": data}]}]).responses[0].partition_responses[0]

    def fetch(self, topic, offset=0, partition=0, version=None, max_bytes=1 << 20, wait_ms=0, **more):
        return self.ask("Fetch", version, max_wait_ms=wait_ms, min_bytes=1, **more, topics=[{"topic": topic, "partitions": [
            {"partition": partition, "fetch_offset": offset, "partition_max_bytes": max_bytes}]}]).responses[0].partitions[0]

    def list_offset(self, topic, timestamp=-1, partition=0, version=None, **more):
        return self.ask("ListOffsets", version, replica_id=-1, **more, topics=[
            {"name": topic, "partitions": [{"partition_index": partition, "timestamp": timestamp}]}]).topics[0].partitions[0]

    def commit(self, group, topic, offset, partition=0, generation=-1, member="", metadata=""):
        entry = {"partition_index": partition, "committed_offset": offset, "committed_metadata": metadata}
        return self.ask("OffsetCommit", group_id=group, generation_id_or_member_epoch=generation, member_id=member,
                        topics=[{"name": topic, "partitions": [entry]}]).topics[0].partitions[0]

    def committed(self, group, topic, partition=0, **more):
        answer = self.ask("OffsetFetch", group_id=group, **more, topics=[{"name": topic, "partition_indexes": [partition]}])
        checks.equal(error(answer), None, "error of OffsetFetch")
        return answer.topics[0].partitions[0]
