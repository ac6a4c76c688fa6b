"""Clients that work in threads while a test replaces servers."""

import concurrent.futures
import contextlib
import threading
from collections.abc import Callable

from harness.checks import within

MAX_THREADS = 8


class Background(contextlib.ExitStack):
    """The end of its `with` block stops the clients, the last one first. A client's failure ends `until` and the check."""

    def __init__(self) -> None:
        super().__init__()
        self._jobs: list[concurrent.futures.Future] = []
        self._pool: concurrent.futures.Executor = self.enter_context(concurrent.futures.ThreadPoolExecutor(MAX_THREADS))

    def start(self, run: Callable[[], object], stop: Callable[[], object]) -> Callable[[], None]:
        """Returns a function that stops this client earlier, and waits for its end."""
        job = self._pool.submit(run)
        self._jobs.append(job)

        def end() -> None:
            if not job.done():
                stop()
            job.result()
        self.callback(end)
        return end

    def start_loop(self, run: Callable[[threading.Event], object]) -> Callable[[], None]:
        """Like `start`, for a client that ends once the event is set."""
        stop = threading.Event()
        return self.start(lambda: run(stop), stop.set)

    def until(self, holds: Callable[[], object], what: str) -> None:
        def step() -> object:
            for job in self._jobs:
                if job.done():
                    job.result()
            return holds()
        within(30, step, what)
