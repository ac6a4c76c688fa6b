"""Creates, describes and changes queues, and finds and changes their jobs."""

from __future__ import annotations

import math
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal, TypedDict

from ..admin.status import copy_of
from ..resolver.cluster import Cluster
from ..times import Seconds, seconds_of
from ..types import DistlogError, Record, record_of
from ..writes.jobs import checked_id

if TYPE_CHECKING:
    from typing_extensions import Unpack

JobState = Literal["ready", "delayed", "running", "dead", "handled", "cancelled", "discarded", "finished"]
"""Handled, cancelled and discarded jobs are known by their id, within the queue's window. By offset they are "finished"."""

_ON, _OFF = 1, 2
_DURATIONS: dict[str, str] = {"retry": "retry_delay_ms", "processing_limit": "processing_limit_ms", "id_window": "id_window_ms"}
_LISTS: dict[str, str] = {"dead": "JOB_DEAD", "running": "JOB_RUNNING", "retrying": "JOB_DELAYED"}
_UNFINISHED: tuple[str, ...] = ("ready", "delayed", "retrying", "running", "dead")
_STEP_WAIT: float = 3  # seconds; a server works for about one on a part of a search
_Progress = Callable[[int], object]


class QueueOptions(TypedDict, total=False):
    """The settings of a queue; times are seconds or timedeltas. Those not given stay as the queue has them."""

    max_attempts: int
    """A job that has failed so often is dead; by default 20."""
    retry: Seconds
    """The pause after the first failure, by default 1. It doubles up to 4 hours."""
    processing_limit: Seconds
    """A handler that takes longer has failed; by default an hour."""
    id_window: Seconds
    """How long after a job's end its id drops further jobs; by default an hour. 0: only while the job is unfinished."""
    max_jobs: int
    """With so many unfinished jobs, producers get `QueueFull`; by default ten million."""


@dataclass(frozen=True)
class QueueInfo:
    """The state of a queue. `handled`, `failures` and `duplicates` count from its creation."""

    name: str
    options: QueueOptions
    content_type: str
    paused: bool
    ready: int
    delayed: int
    running: int
    dead: int
    oldest_ready_seconds: float
    workers: int
    bytes: int
    handled: int
    failures: int
    duplicates: int
    counting: bool
    """The leader has not read all jobs yet; `ready` includes those."""
    id_window_shrunk: bool
    """There are too many ids, so some were forgotten before their window had ended."""
    created_unix_nano: int


@dataclass(frozen=True)
class JobInfo:
    """What has become of a job. `attempts` counts the failed ones, and `error` is the last."""

    offset: int
    id: str
    state: JobState
    attempts: int
    error: str
    due_unix_nano: int
    changed_unix_nano: int
    worker: str
    record: Record | None
    """None once the job has left the queue."""


@dataclass(frozen=True)
class JobErrorSummary:
    """The dead and retrying jobs whose last errors begin with `line`, which has `#` for each number."""

    line: str
    dead: int
    retrying: int
    example_offset: int


class QueueCalls:
    """The client's calls of the service `log.v1.Queues`, apart from those of workers. A job is named by its id or its offset."""

    _cluster: Cluster

    async def create_queue(self, name: str, *, if_not_exists: bool = False, content_type: str = "",
                           **options: Unpack[QueueOptions]) -> QueueInfo:
        """Creates a queue. Fails with LOG_EXISTS unless `if_not_exists` is set, and it has these settings or was updated."""
        return _info(await call(self._cluster, "CreateQueue", queue=name, if_not_exists=if_not_exists, repeats=if_not_exists,
                                config={"content_type": content_type, **_config(options)}))

    async def update_queue(self, name: str, **options: Unpack[QueueOptions]) -> QueueInfo:
        """Changes the given settings, also while workers run."""
        if not options:
            raise TypeError(f"`update_queue` takes one or more of {', '.join(QueueOptions.__annotations__)}")
        return _info(await call(self._cluster, "UpdateQueue", queue=name, config=_config(options)))

    async def pause_queue(self, name: str) -> QueueInfo:
        """Workers finish the jobs that they have, and then wait. Producers go on."""
        return _info(await call(self._cluster, "UpdateQueue", queue=name, config={"paused": _ON}))

    async def resume_queue(self, name: str) -> QueueInfo:
        """Ends a pause."""
        return _info(await call(self._cluster, "UpdateQueue", queue=name, config={"paused": _OFF}))

    async def describe_queue(self, name: str) -> QueueInfo:
        """A queue's settings, and the number of its jobs in each state."""
        return _info(await call(self._cluster, "DescribeQueue", queue=name))

    async def queues(self, prefix: str = "") -> list[QueueInfo]:
        """The queues whose names start with `prefix` and that this client may describe, by name."""
        found: list[QueueInfo] = []
        while True:
            page: Any = await call(self._cluster, "ListQueues", prefix=prefix, after=found[-1].name if found else "")
            found += map(_info, page.queues)
            if not page.more:
                return found

    async def delete_queue(self, name: str) -> None:
        """Deletes a queue with all its jobs for good. Fails with NOT_A_QUEUE for any other log."""
        await self.describe_queue(name)
        await self._cluster.call("/log.v1.Logs/DeleteLog", name=name, repeats=False)

    async def job(self, queue: str, job: str | int) -> JobInfo | None:
        """What has become of a job; None if the queue does not know it."""
        try:
            return _job(await call(self._cluster, "GetJob", queue=queue, **_name(job)), queue)
        except DistlogError as error:
            if error.reason == "JOB_NOT_FOUND":
                return None
            raise

    async def jobs(self, queue: str, state: Literal["dead", "running", "retrying"] = "dead", *, start: int = 0,
                   limit: int | None = None, error: str | None = None) -> list[JobInfo]:
        """The jobs in a state, from the offset `start` on. "retrying" means those that wait for another attempt.

        `error`: only those of this line of `job_errors`, or if it is no such line, those whose last error has this text.
        `consume` shows all unfinished jobs.
        """
        if state not in _LISTS:
            raise ValueError(f'`state` is {state!r}, not "dead", "running" or "retrying"; `consume` shows all unfinished jobs')
        found: list[JobInfo] = []
        while limit is None or len(found) < limit:
            page: Any = await self._list_jobs(queue=queue, state=_LISTS[state], from_offset=start, error=_text(error),
                                              limit=0 if limit is None else min(limit - len(found), 100))
            found += (_job(each, queue) for each in page.jobs)
            if not page.more:
                break
            start = page.next_offset
        return found

    async def upcoming_jobs(self, queue: str) -> list[JobInfo]:
        """The next 100 delayed and retrying jobs, by due time."""
        return [_job(each, queue) for each in (await self._list_jobs(queue=queue, state="JOB_DELAYED", upcoming=True)).jobs]

    async def job_errors(self, queue: str) -> list[JobErrorSummary]:
        """Counts the dead and retrying jobs by their errors, the most frequent first."""
        found: dict[str, JobErrorSummary] = {}
        async for part in self._steps("ListJobErrors", queue=queue):
            for each in part.errors:
                known = found.get(each.line) or JobErrorSummary(each.line, 0, 0, each.example_offset)
                found[each.line] = copy_of(JobErrorSummary, each, dead=known.dead + each.dead,
                                           retrying=known.retrying + each.retrying)
        return sorted(found.values(), key=lambda each: (-each.dead - each.retrying, each.line))

    async def cancel_job(self, queue: str, job: str | int) -> JobInfo:
        """Removes an unfinished job, and frees its id. If it is running, its outputs are not stored."""
        return _job(await call(self._cluster, "CancelJob", queue=queue, repeats=False, **_name(job)), queue)

    async def redrive_jobs(self, queue: str, jobs: Iterable[str | int] | None = None, *, error: str | None = None,
                           dry_run: bool = False, progress: _Progress | None = None) -> int:
        """Gives dead jobs a new set of attempts: all, up to 10,000 `jobs`, or those with `error`. Returns their number.

        Fails with JOB_NOT_DEAD, and changes nothing, if one of `jobs` is not dead.
        `dry_run` only counts. `progress` gets the number so far after each step.
        """
        return await self._change_jobs(queue, "JOB_REDRIVE", jobs, progress, error=_text(error), dry_run=dry_run)

    async def discard_jobs(self, queue: str, jobs: Iterable[str | int] | None = None, *, error: str | None = None,
                           dry_run: bool = False, progress: _Progress | None = None) -> int:
        """Like `redrive_jobs`, but removes the dead jobs for good."""
        return await self._change_jobs(queue, "JOB_DISCARD", jobs, progress, error=_text(error), dry_run=dry_run)

    async def retry_jobs(self, queue: str, jobs: Iterable[str | int] | None = None, *, error: str | None = None,
                         dry_run: bool = False, progress: _Progress | None = None) -> int:
        """Like `redrive_jobs`, but makes retrying jobs due now, and delayed ones among `jobs`. They keep their attempts."""
        return await self._change_jobs(queue, "JOB_RETRY", jobs, progress, error=_text(error), dry_run=dry_run)

    async def purge_queue(self, name: str, state: Literal["ready", "delayed", "retrying", "running", "dead"] | None = None, *,
                          dry_run: bool = False, progress: _Progress | None = None) -> int:
        """Removes the unfinished jobs for good, or those in one state, and frees their ids. Jobs that are added meanwhile stay.

        Returns their number, which may be too low if the leader changes. The outputs of running jobs are not stored.
        "delayed" jobs have not run yet. Fails with TRANSACTION_OPEN while an open transaction may have some of the jobs.
        """
        if state is not None and state not in _UNFINISHED:
            raise ValueError(f"`state` is {state!r}, not None or one of {', '.join(_UNFINISHED)}")
        return await self._change_jobs(name, "JOB_PURGE", None, progress, state=state and f"JOB_{state.upper()}", dry_run=dry_run)

    async def _change_jobs(self, queue: str, action: str, jobs: Iterable[str | int] | None, progress: _Progress | None,
                           **options: Any) -> int:
        if isinstance(jobs, (str, bytes, int)):
            raise TypeError("`jobs` is a list of ids and offsets, not one of them")
        names: list[dict[str, Any]] = [_name(job) for job in jobs or ()]
        if jobs is not None and not names:
            return 0
        chosen: dict[str, Any] = {"queue": queue, "all": jobs is None, "ids": [name["id"] for name in names if "id" in name],
                                  "offsets": [name["offset"] for name in names if "offset" in name]}
        count: int = 0
        repeats: bool = jobs is None or options["dry_run"]
        scope: str = "new" if jobs is None and not options["dry_run"] else ""  # so that a repeat takes no later jobs
        async for part in self._steps("ChangeJobs", action=action, repeats=repeats, scope=scope, **chosen, **options):
            count += part.count
            if progress:
                progress(count)
        return count

    async def _steps(self, method: str, **fields: Any) -> AsyncIterator[Any]:
        while True:
            part: Any = await call(self._cluster, method, wait=_STEP_WAIT, **fields)
            yield part
            if not part.more:
                return
            fields |= {"position": part.position, "scope": part.scope}

    async def _list_jobs(self, **fields: Any) -> Any:
        searches: bool = bool(fields.get("error") or fields.get("upcoming"))
        return await call(self._cluster, "ListJobs", wait=_STEP_WAIT if searches else 0, **fields)


async def call(cluster: Cluster, method: str, **fields: Any) -> Any:
    return await cluster.call(f"/log.v1.Queues/{method}", **fields)


def _text(error: str | None) -> str:
    if error is not None and not error:
        raise ValueError("`error` is empty, and would match all jobs; nothing was done")
    return error or ""


def _name(job: str | int) -> dict[str, Any]:
    if isinstance(job, bool) or not isinstance(job, (str, int)):
        raise TypeError(f"a job is named by its id (str) or its offset (int), not by {type(job).__name__}")
    return {"id": checked_id(job)} if isinstance(job, str) else {"offset": job}


def _config(options: Mapping[str, Any]) -> dict[str, Any]:
    config: dict[str, Any] = {}
    for name, given in options.items():
        value: Any = seconds_of(given) if name in _DURATIONS else given
        if name not in QueueOptions.__annotations__:
            raise TypeError(f"`{name}` is no setting of a queue; there are {', '.join(QueueOptions.__annotations__)}")
        if name == "id_window" and value == 0:
            config["id_window_ms"] = -1
        elif value is None or not 0 < value < math.inf:  # to the servers, 0 means "unchanged"
            raise ValueError(f"`{name}` is {value}: it must be a finite number, more than 0")
        else:
            config[_DURATIONS.get(name, name)] = math.ceil(value * 1000) if name in _DURATIONS else value
    return config


def _info(info: Any) -> QueueInfo:
    config: Any = info.config
    options = QueueOptions(max_attempts=config.max_attempts, retry=config.retry_delay_ms / 1000, max_jobs=config.max_jobs,
                           processing_limit=config.processing_limit_ms / 1000, id_window=max(config.id_window_ms, 0) / 1000)
    return copy_of(QueueInfo, info, options=options, content_type=config.content_type, paused=config.paused == _ON,
                   oldest_ready_seconds=info.oldest_ready_ms / 1000)


def _job(info: Any, queue: str) -> JobInfo:
    state: str = info.DESCRIPTOR.fields_by_name["state"].enum_type.values_by_number[info.state].name
    return copy_of(JobInfo, info, state=state.removeprefix("JOB_").lower(),
                   record=record_of(info.record, queue) if info.HasField("record") else None)
