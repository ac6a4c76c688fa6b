"""What servers report about the cluster and the caller. The fields are those of Protos/log.proto, which explains them."""

from __future__ import annotations

import dataclasses
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, TypeVar

if TYPE_CHECKING:
    from _typeshed import DataclassInstance

_Value = TypeVar("_Value", bound="DataclassInstance")


@dataclass(frozen=True)
class Replica:
    """One server's copy of the logs."""

    server_id: str
    version: str
    feature_level: int
    start_offset: int
    end_offset: int
    applied_index: int
    logs: int
    records: int
    lag_records: int
    lag_ms: int
    last_contact_ms: int
    disk_free_bytes: int
    disk_used_bytes: int
    may_be_incomplete: bool
    unfit: str = ""  # why the server does not count in a majority; empty if it does


@dataclass(frozen=True)
class PeerProgress:
    """How far the leader has replicated to a follower."""

    server_id: str
    match_index: int
    lag_entries: int
    last_contact_ms: int
    state: str


@dataclass(frozen=True)
class Alarm:
    """A condition that needs an operator. docs/operations.md lists the kinds."""

    server_id: str
    kind: str
    message: str
    since_unix_nano: int


@dataclass(frozen=True)
class BucketServer:
    """What one server reads from the bucket instead of its disk."""

    server_id: str
    evicted_index: int
    evicted_bytes: int
    manifest_index: int


@dataclass(frozen=True)
class KeptRestorePoint:
    """The last restore point of a cluster that a take-over has displaced. It stays until it is discarded."""

    name: str
    index: int
    unix_nano: int


@dataclass(frozen=True)
class BucketStatus:
    """The cluster's history in its bucket."""

    url: str
    state: str
    detail: str
    manifest: str
    uploaded_index: int
    commit_index: int
    objects: int
    bytes: int
    backlog_bytes: int
    restore_point_index: int
    restore_point_unix_nano: int
    servers: list[BucketServer]
    advice: str = ""
    disputed: bool = False
    kept: list[KeptRestorePoint] = field(default_factory=list)
    damaged: dict[str, str] = field(default_factory=dict)
    checked_unix_nano: int = 0
    silent_servers: list[str] = field(default_factory=list)
    restore_point_name: str = ""


@dataclass(frozen=True)
class BucketVerification:
    """How much was checked, and what is wrong with each damaged or missing object."""

    objects: int
    bytes: int
    damaged: dict[str, str]


@dataclass(frozen=True)
class ClusterStatus:
    """The state of one server, and what it knows of the others."""

    server_id: str
    cluster_id: str
    version: str
    raft_state: str
    leader_id: str
    term: int
    last_index: int
    commit_index: int
    applied_index: int
    disk_free_bytes: int
    disk_used_bytes: int
    started_unix_nano: int
    feature_level: int
    limits: dict[str, int]
    peers: list[PeerProgress]
    replicas: list[Replica]
    alarms: list[Alarm]
    bucket: BucketStatus | None = None
    cleaning: str = ""
    """What this server's cleaning does or waits for."""


@dataclass(frozen=True)
class Checksum:
    """CRC-32C over the stored form of the records at `offsets`."""

    crc32c: int
    offsets: range
    removed_records: int = 0
    """How many records compaction and aborts have removed from the log. Compare only checksums for which this is equal."""


@dataclass(frozen=True)
class Identity:
    """Who a client is to the servers."""

    subject: str
    issuer: str
    not_after_unix_nano: int
    roles: list[str]


@dataclass(frozen=True)
class AccessDecision:
    """True if the action is allowed. `rule` is the one that decides; empty if none applies."""

    allowed: bool
    rule: str

    def __bool__(self) -> bool:
        return self.allowed


def copy_of(kind: type[_Value], message: Any, **given: Any) -> _Value:
    """Fills the fields that are not given from those of the same name in a message."""
    copied = {field.name: getattr(message, field.name) for field in dataclasses.fields(kind) if field.name not in given}
    return kind(**copied, **given)


def _bucket_of(info: Any) -> BucketStatus:
    return copy_of(BucketStatus, info, servers=[copy_of(BucketServer, each) for each in info.servers],
                   kept=[copy_of(KeptRestorePoint, each) for each in info.kept],
                   damaged={each.name: each.error for each in info.damaged}, silent_servers=list(info.silent_servers))


def status_of(answer: Any) -> ClusterStatus:
    bucket: BucketStatus | None = _bucket_of(answer.bucket) if answer.HasField("bucket") else None
    return copy_of(ClusterStatus, answer, limits=dict(answer.limits), alarms=[copy_of(Alarm, each) for each in answer.alarms],
                   peers=[copy_of(PeerProgress, each) for each in answer.peers],
                   replicas=[copy_of(Replica, each) for each in answer.replicas], bucket=bucket)
