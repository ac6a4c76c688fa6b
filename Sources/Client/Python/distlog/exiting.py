"""What the library does when the program ends.

`atexit` calls the latest handler first. This one is registered by `import distlog`, however much later the other modules are
loaded. So the handlers that an application registers after that import can still use their clients.
"""

from __future__ import annotations

import atexit
from collections.abc import Callable

_steps: list[Callable[[], None]] = []


def register(step: Callable[[], None]) -> Callable[[], None]:
    """Like `atexit.register`."""
    _steps.append(step)
    return step


@atexit.register
def _run() -> None:
    if _steps:
        try:
            _steps.pop()()
        finally:
            _run()
