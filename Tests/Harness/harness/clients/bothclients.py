"""The Python library's two clients behind one interface, so that one test serves both."""

import asyncio
import inspect
import threading

import distlog
from harness.checks import HANG
from harness.clients.pythonlibrary import raises


class Awaited:
    """An `aio.Client` with the blocking client's methods. Its loop runs in a thread."""

    def __init__(self, *arguments, **options):
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()
        self._client = distlog.aio.Client(*arguments, **options)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
        self._await(self._loop.shutdown_asyncgens())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def __getattr__(self, name):
        def call(*arguments, **options):
            result = getattr(self._client, name)(*arguments, **options)
            return self._iterate(result) if inspect.isasyncgen(result) else self._await(result)
        return call

    def _await(self, awaitable):
        async def wait():
            return await awaitable
        return asyncio.run_coroutine_threadsafe(wait(), self._loop).result(2 * HANG)

    def _iterate(self, generator):
        try:
            while (item := self._await(anext(generator, None))) is not None:
                yield item
        finally:
            if not self._loop.is_closed():
                self._await(generator.aclose())


KINDS = (distlog.Client, Awaited)


def client(workspace, address, kind=distlog.Client, **options):
    root = workspace.certificate("root")
    return kind(address, **{"ca": root.ca, "cert": root.certificate, "key": root.key, "timeout": HANG, **options})


def refusal(call):
    return raises(distlog.DistlogError, call)
