"""The public names of the package."""

from . import aio
from .admin.erasures import Erasure, ErasureResult
from .admin.logs import LogInfo
from .admin.status import AccessDecision, BucketStatus, BucketVerification, Checksum, ClusterStatus, Identity
from .admin.transactions import OpenTransaction
from .admin.users import AccessUpdate, Rule, UserInfo, random_password
from .client import Client, Producer
from .commands import Execution
from .groups.calls import GroupInfo
from .guards import Guard
from .histories import History
from .members.blocking_member import Member
from .members.interrupts import HandlerTimeout
from .members.work import NeverRetry, RetryAfter, Work
from .queues.calls import JobErrorSummary, JobInfo, QueueInfo
from .queues.job import Job
from .queues.schedules import ScheduleInfo
from .reads.reading import Batch
from .types import (NULL, Acknowledgement, Append, Conflict, Cursor, DistlogError, Gap, GuardStale, NotIndexed, PartitionOffset,
                    QueueFull, Record, Server, Tail)
from .worker import work

__all__ = ["NULL", "AccessDecision", "AccessUpdate", "Acknowledgement", "Append", "Batch", "BucketStatus", "BucketVerification",
           "Checksum", "Client", "ClusterStatus", "Conflict", "Cursor", "DistlogError", "Erasure", "ErasureResult",
           "Execution", "Gap", "GroupInfo", "Guard", "GuardStale",
           "HandlerTimeout", "History", "Identity", "Job", "JobErrorSummary", "JobInfo", "LogInfo", "Member", "NeverRetry",
           "NotIndexed", "OpenTransaction", "PartitionOffset", "Producer", "QueueFull", "QueueInfo", "Record", "RetryAfter",
           "Rule", "ScheduleInfo", "Server", "Tail", "UserInfo", "Work", "aio", "random_password", "work"]
