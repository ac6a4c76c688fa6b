"""Reports records that a read goes on without: to the application's callback, or else in an error or a warning."""

from __future__ import annotations

import inspect
import logging
from collections.abc import Callable
from typing import Any

from ..codes import StatusCode
from ..concurrency.runtime import Runtime
from ..types import DistlogError, Gap, OnLost

_log: logging.Logger = logging.getLogger("distlog")


def loss_error(reader: str, gap: Gap) -> DistlogError:
    """For a loss that the application has not accepted."""
    return DistlogError(StatusCode.OUT_OF_RANGE, "OFFSET_TRUNCATED",
                        f"{reader} misses {gap.records or 'some'} records of {gap.log or 'its logs'} ({gap.reason}): "
                        'to go on without them, pass `on_lost="skip"` or `on_gap`', {"log": gap.log, "cause": gap.reason})


def report_losses(response: Any, log: str, on_lost: OnLost, on_gap: Callable[[Gap], object] | None) -> None:
    """Calls the plain functions, in the reader's thread. `log`: of a read of one log."""
    calls: list[tuple[Callable[[Any], object], object]] = _calls(response, log, on_lost, on_gap)
    for callback, argument in calls:
        if not inspect.iscoroutinefunction(callback):
            check_has_run(callback(argument), "`on_lost` and `on_gap` must be plain or `async` functions")
    if response.lost_records and not calls:
        if response.gap:
            _log.warning("the read goes on without records of %s: %s", response.log or "some logs", response.gap)
        else:
            _log.warning("skipped records that were already deleted: %d", response.lost_records)


async def await_losses(runtime: Runtime, response: Any, log: str, on_lost: OnLost,
                       on_gap: Callable[[Gap], object] | None) -> None:
    """Calls the `async` functions."""
    for callback, argument in _calls(response, log, on_lost, on_gap):
        if inspect.iscoroutinefunction(callback):
            await runtime.call_back(callback(argument))


def _calls(response: Any, log: str, on_lost: OnLost,
           on_gap: Callable[[Gap], object] | None) -> list[tuple[Callable[[Any], object], object]]:
    if response.gap:
        return [(on_gap, Gap(response.log, response.gap, response.lost_records > 0))] if on_gap else []
    calls: list[tuple[Callable[[Any], object], object]] = []
    if response.lost_records and callable(on_lost):
        calls.append((on_lost, response.lost_records))
    if response.lost_records and on_gap:
        calls.append((on_gap, Gap(log, "OFFSET_TRUNCATED", True, response.lost_records)))
    return calls


def check_has_run(result: object, advice: str) -> None:
    """Raises an error if a callback has returned a coroutine or generator, whose body has not run."""
    if inspect.iscoroutine(result):
        result.close()
    elif not (inspect.isgenerator(result) or inspect.isasyncgen(result)):
        return
    raise TypeError(f"{advice}; this one has returned a {type(result).__name__} that nothing runs")
