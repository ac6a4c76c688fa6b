"""Celery's result backend: `result_backend = "distlog://..."`."""

from __future__ import annotations

import hashlib
import itertools
import logging
import math
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import closing
from contextvars import ContextVar, Token
from functools import cache, cached_property
from typing import Any, TypeVar

from celery import exceptions, signals, states  # type: ignore[import-untyped]
from celery.backends.base import KeyValueStoreBackend  # type: ignore[import-untyped]
from celery.canvas import maybe_signature  # type: ignore[import-untyped]
from celery.result import GroupResult, ResultSet, allow_join_result, result_from_tuple  # type: ignore[import-untyped]
from celery.utils.functional import _regen  # type: ignore[import-untyped]
from kombu.exceptions import EncodeError

from distlog_kombu import masked

from ..results import ResultStore, ResultTooLarge, RetentionTooShort
from ..types import bytes_of
from .broker import Broker, as_kombu_errors
from .chords import Chord, Part
from .router import job_suffixes

_Value = TypeVar("_Value")
_Meta = dict[str, Any]
_ATTEMPTS: int = 6  # to store the outcome of a task, each for the client's timeout
_CHORD_SECONDS: float = 7 * 86_400  # for which a chord's first part waits for its last one, at least
_followed: ContextVar[Mapping[str, _Meta] | None] = ContextVar("followed", default=None)  # what a waiting `get` has seen
_log: logging.Logger = logging.getLogger("distlog")


class Backend(KeyValueStoreBackend):  # type: ignore[misc]
    """Results and groups are in the broker's log `results`, and the parts of chords in its log `chords`."""

    supports_autoexpire: bool = True
    supports_native_join: bool = True
    supports_result_compression: bool = True
    supports_failure_expires: bool = True

    def __init__(self, app: Any, url: str | None = None, **options: Any) -> None:
        super().__init__(app, url=url or "distlog://", **options)
        self._failure_expires: float = self.prepare_expires(app.conf.get("result_failure_expires")) or math.inf
        self._expires: float = self.expires or math.inf

    def __reduce__(self, args: tuple[Any, ...] = (), kwargs: dict[str, Any] | None = None) -> Any:
        return super().__reduce__(args, {**(kwargs or {}), "url": self.url, "expires": self.expires})

    def as_uri(self, include_password: bool = False) -> str:
        return str(self.url) if include_password else masked(self.url)

    def exception_safe_to_retry(self, exc: BaseException) -> bool:
        return isinstance(exc, ConnectionError)

    @cached_property
    def _results(self) -> ResultStore:
        return _store(self.url, "results", max(self._expires, self._failure_expires))

    @cached_property
    def _chords(self) -> ResultStore:
        wanted: float = self.prepare_expires(self.app.conf.get("result_chord_expires")) or math.inf
        return _store(self.url, "chords", max(wanted, _CHORD_SECONDS))

    # Values

    def get(self, key: bytes) -> bytes | None:
        with as_kombu_errors():
            return self._results.get(key.decode())

    def mget(self, keys: Iterable[bytes]) -> list[bytes | None]:
        with as_kombu_errors():
            return self._results.get_many([key.decode() for key in keys])

    def set(self, key: bytes, value: str | bytes) -> None:
        self._set_with_state(key, value, states.SUCCESS)

    def delete(self, key: bytes) -> None:
        with as_kombu_errors():
            self._results.delete(key.decode())

    def _set_with_state(self, key: bytes, value: str | bytes, state: str) -> None:
        with as_kombu_errors():
            self._results.set(key.decode(), bytes_of(value), self._failure_expires if state == states.FAILURE else self._expires)

    def _store_result(self, task_id: str, result: Any, state: str, traceback: str | None = None, request: Any = None,
                      **_: object) -> Any:
        """Nothing replaces a success. That takes a look-up, except for the first success of a message's first delivery."""
        meta: _Meta = self._get_result_meta(result=result, state=state, traceback=traceback, request=request)
        meta["task_id"] = task_id
        is_first: bool = state == states.SUCCESS and _note_first_success(request, task_id)

        def store() -> None:
            if is_first or self._get_task_meta_for(task_id)["status"] != states.SUCCESS:
                self._set_with_state(self.get_key_for_task(task_id), self.encode(meta), state)
        try:
            _persist(store)
        except EncodeError:
            if state not in states.EXCEPTION_STATES:
                raise
            # What has made a success too large must not keep the failure from those who wait for it.
            meta.update(children=[], args=None, kwargs=None)
            _persist(store)
        return result

    def _get_task_meta_for(self, task_id: str) -> Any:
        return (_followed.get() or {}).get(task_id) or super()._get_task_meta_for(task_id)

    # Waiting

    def wait_for_pending(self, result: Any, timeout: float | None = None, interval: float | None = 0.5,
                         on_message: Callable[[_Meta], object] | None = None, on_interval: Callable[[], object] | None = None,
                         callback: Callable[..., object] | None = None, propagate: bool = True, **_: object) -> Any:
        """Also follows the tasks before this one, among which Celery's `on_interval` looks for a failure."""
        self._ensure_not_eager()
        tasks: dict[str, Any] = {each.id: each for each in _unready(result._parents())} | {result.id: result}
        known: dict[str, _Meta] = {task_id: {"status": states.PENDING, "result": None} for task_id in tasks}

        def note(meta: _Meta) -> None:
            known[meta["task_id"]] = meta
            if on_message:
                on_message(meta)

        def look() -> None:
            token: Token[Mapping[str, _Meta] | None] = _followed.set(known)
            try:
                if on_interval:
                    on_interval()
            finally:
                _followed.reset(token)
        for task_id, meta in self.get_many(tasks, timeout, interval, on_message=note, on_interval=look):
            if meta["status"] in states.PROPAGATE_STATES:
                look()  # raises the error of a parent, which is the cause
            tasks[task_id]._maybe_set_cache(meta)
            if task_id == result.id:
                break
        return result.maybe_throw(propagate=propagate, callback=callback)

    def wait_for(self, task_id: str, timeout: float | None = None, interval: float | None = 0.5, no_ack: bool = True,
                 on_interval: Callable[[], object] | None = None) -> _Meta:
        [(_, meta)] = self.get_many([task_id], timeout, interval, on_interval=on_interval)
        return meta

    def get_many(self, task_ids: Iterable[str], timeout: float | None = None, interval: float | None = 0.5, no_ack: bool = True,
                 on_message: Callable[[_Meta], object] | None = None, on_interval: Callable[[], object] | None = None,
                 max_iterations: int | None = None,
                 READY_STATES: Collection[str] = states.READY_STATES) -> Iterator[tuple[str, _Meta]]:
        """Yields each task when it is ready. `on_message` also gets the states before that."""
        if max_iterations:  # the caller does not want to wait
            yield from super().get_many(task_ids, timeout, 0, no_ack, on_message, on_interval, 1, READY_STATES)
            return
        waiting: dict[str, str] = {self.get_key_for_task(each).decode(): each for each in task_ids}
        if not waiting:
            return
        with closing(self._results.watch(list(waiting), timeout, interval or 0.5)) as changes:
            while waiting:
                try:
                    change: tuple[str, bytes] | None = next(changes)
                except TimeoutError as error:
                    raise exceptions.TimeoutError("The operation timed out.") from error
                if change is None:
                    if on_interval:
                        on_interval()
                elif change[0] in waiting:
                    meta: _Meta = self.decode_result(change[1])
                    if on_message:
                        on_message(meta)
                    if meta["status"] in READY_STATES:
                        yield waiting.pop(change[0]), meta

    def iter_native(self, result: Any, **options: Any) -> Iterator[tuple[str, Any]]:
        """Unlike Celery's, it also completes the promises of `then`, as the backends with notifications do."""
        members: dict[str, Any] = {each.id: each for each in result.results}
        for task_id, meta in super().iter_native(result, **options):
            if isinstance(meta, dict):
                members[task_id]._maybe_set_cache(meta)
            yield task_id, meta

    # Chords

    def apply_chord(self, header_result_args: tuple[Any, ...], body: Any, **_: object) -> None:
        with as_kombu_errors():
            Chord(self._chords, header_result_args[0]).begin()
            # The parts are a flat list, so the shape of a header with groups is kept with them. A generator must stay unread.
            if not isinstance(header_result_args[1], _regen):
                header: Any = self.app.GroupResult(*header_result_args)
                if any(isinstance(each, GroupResult) for each in header.results):
                    self._chords.set(f"{header.id}/header", bytes_of(self.encode(header.as_tuple())))

    def set_chord_size(self, group_id: str, chord_size: int) -> None:
        with as_kombu_errors():
            Chord(self._chords, group_id).set_size(chord_size)

    def add_to_chord(self, chord_id: str, result: Any) -> None:
        with as_kombu_errors():
            Chord(self._chords, chord_id).grow()

    def on_chord_part_return(self, request: Any, state: str, result: Any, **_: object) -> None:
        if not (request.group and request.id):
            return
        part: Part = Part(request.group_index, request.id)
        value: bytes = bytes_of(self.encode([request.id, state, self.encode_result(result, state)]))

        def add() -> tuple[Chord, list[bytes] | Exception | None]:
            chord: Chord = Chord(self._chords, request.group)
            try:
                return chord, chord.add(part, value)
            except exceptions.ChordError as error:
                return chord, error
        chord, parts = _persist(add)
        if parts is None:
            return
        callback: Any = maybe_signature(request.chord, app=self.app)
        token: Any = job_suffixes.set(_suffixes(chord.name))
        try:
            if isinstance(parts, Exception):
                raise parts
            self._call_back(callback, request.group, parts)
        except Exception as error:
            _log.exception("Chord %r raised: %r", request.group, error)
            job_suffixes.set(_suffixes(f"{chord.name}/error"))
            is_known: bool = isinstance(error, exceptions.ChordError)
            self.chord_error_from_stack(callback, error if is_known else exceptions.ChordError(f"Join error: {error!r}"))
        finally:
            job_suffixes.reset(token)
        _persist(chord.end)

    def _call_back(self, callback: Any, group_id: str, parts: list[bytes]) -> None:
        if shape := _persist(lambda: self._chords.get(f"{group_id}/header")):
            header: Any = result_from_tuple(self.decode(shape), self.app)
            with allow_join_result():
                values: list[Any] = header.join_native(timeout=self.app.conf.result_chord_join_timeout, propagate=True)
        else:
            values = list(map(self._value_of_part, parts))
        try:
            callback.delay(values)
        except Exception as error:
            raise exceptions.ChordError(f"Callback error: {error!r}") from error

    def _value_of_part(self, part: bytes) -> Any:
        task_id, state, value = self.decode(part)
        if state in states.EXCEPTION_STATES:
            value = self.exception_to_python(value)
        if state in states.PROPAGATE_STATES:
            raise exceptions.ChordError(f"Dependency {task_id} raised {value!r}") from value
        return value


@signals.worker_ready.connect  # type: ignore[untyped-decorator]
def _check_logs(sender: Any, **_: object) -> None:
    """Ends a worker whose results would vanish early, before it takes a task. Celery only logs an `Exception` of a receiver."""
    if isinstance(backend := sender.app.backend, Backend):
        try:
            backend._results.check()
            backend._chords.check(creates=False)
        except RetentionTooShort as error:
            _log.critical("%s", error)
            raise exceptions.WorkerShutdown(1) from None


@cache
def _store(url: str, purpose: str, expires: float) -> ResultStore:
    """Celery makes a backend for each thread or greenlet."""
    broker: Broker = Broker(url)
    return ResultStore(broker.client, broker.log(purpose), expires if expires < math.inf else None, compact=purpose == "results")


def _unready(results: Iterable[Any]) -> Iterator[Any]:
    for each in results:
        if isinstance(each, ResultSet):
            yield from _unready(each.results)
        elif not each._cache:
            yield each


def _note_first_success(request: Any, task_id: str) -> bool:
    """A task may store a success with `update_state`, and then return."""
    delivery: dict[str, Any] = getattr(request, "delivery_info", None) or {}
    if delivery.get("redelivered") is not False or request.id != task_id or hasattr(request, "_has_succeeded"):
        return False
    request._has_succeeded = True
    return True


def _persist(work: Callable[[], _Value], attempts: int = _ATTEMPTS) -> _Value:
    """For the outcome of a task, which nothing would store later. At an EncodeError, Celery lets the task fail with it."""
    try:
        with as_kombu_errors():
            return work()
    except ResultTooLarge as error:
        raise EncodeError(str(error)) from None
    except ConnectionError as error:
        if attempts == 1:
            raise
        _log.warning("could not store the outcome of a task, and will try again: %s", error)
    return _persist(work, attempts - 1)


def _suffixes(occasion: str) -> Iterator[str]:
    """Gives the jobs of a callback the same ids in each worker, so that their queues drop the copies."""
    return (hashlib.sha256(f"{occasion}/{number}".encode()).hexdigest()[:12] for number in itertools.count())
