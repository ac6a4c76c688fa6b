"""Puts the enqueuing of a task off until the open transactions have committed.

A task gets a commit hook on each database that is inside `atomic`, and the last of these hooks enqueues it. Django drops
a hook when its transaction or savepoint is rolled back, so the task is then never enqueued.

Django also drops all later hooks when one raises. So a task's hook only notes its error, and a hook after those of all
tasks raises it. The application's hooks in front of a task's are wrapped to do the same, and to skip those after them.
"""

from __future__ import annotations

import functools
import logging
from collections.abc import Callable
from typing import Any

from django import db

from ..resolver.cluster import is_temporary
from ..types import DistlogError

_log: logging.Logger = logging.getLogger("distlog")


def after_commit(enqueue: Callable[[], None], title: str) -> None:
    """Calls `enqueue` now if no transaction is open. `title` names the task in the log."""
    waiting: list[Any] = [each for each in db.connections.all(initialized_only=True) if _will_commit(each)]
    if not waiting:
        return enqueue()

    def committed(connection: Any, errors: list[Exception]) -> None:
        waiting.remove(connection)
        if waiting:
            return
        # After an outage has outlasted the client's timeout once, the request does not wait for it again with each task.
        error: Exception | None = next((each for each in errors if isinstance(each, DistlogError) and is_temporary(each)), None)
        if not error:
            try:
                return enqueue()
            except Exception as failure:
                errors.append(error := failure)
        _log.error("the transaction is committed, but enqueuing %s has failed: %s", title, error)

    for connection in waiting:
        report: _Report = _Report(connection)
        connection.on_commit(functools.partial(committed, connection, report.errors))
        connection.run_on_commit.append((set(), report, False))  # in no savepoint: it also reports for earlier tasks


def _will_commit(connection: Any) -> bool:
    """False for the blocks that `TestCase` puts around a test, and with autocommit off: Django runs no hooks at their end."""
    return bool(connection.commit_on_exit) and any(not block._from_testcase for block in connection.atomic_blocks)


class _Report:
    """The hook that raises the first error of a transaction's tasks. Each task adds one, which takes over from the last."""

    def __init__(self, connection: Any) -> None:
        self.errors: list[Exception] = []
        self._hook_errors: list[Exception] = []  # at most one, of the application's hooks
        self._is_last: bool = True
        hooks: list[tuple[set[str], Callable[[], object], bool]] = connection.run_on_commit
        for place in reversed(range(len(hooks))):
            savepoints, hook, is_robust = hooks[place]
            if isinstance(hook, _Report):
                self.errors, self._hook_errors, hook._is_last = hook.errors, hook._hook_errors, False
                break
            hooks[place] = savepoints, self._wrapped(hook, is_robust), is_robust

    def __call__(self) -> None:
        if self._is_last and (errors := self._hook_errors + self.errors):
            self._hook_errors.clear()
            self.errors.clear()
            raise errors[0]

    def _wrapped(self, hook: Callable[[], object], is_robust: bool) -> Callable[[], None]:
        @functools.wraps(hook)
        def run() -> None:
            try:
                if not self._hook_errors:
                    hook()
            except Exception as error:
                if is_robust:  # Django logs it, and goes on
                    raise
                self._hook_errors.append(error)
        return run
