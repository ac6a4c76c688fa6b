"""What the recorders share. A position in `eventsourcing` counts from 1, so it is a record's offset plus one."""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from contextlib import closing

from ..client import Client
from ..reads.consumer import Consumer
from ..reads.reading import Read
from ..types import Record


class IndexedLog:
    """The log of a recorder, which is created if it is missing."""

    def __init__(self, client: Client, log: str) -> None:
        self.client: Client = client
        self.log: str = log
        # A log that exists may have other settings, and the client may lack the right to create one.
        if all(info.name != log for info in client.logs(log)):
            client.create_log(log, index=True, if_not_exists=True)

    def end(self) -> int:
        return self.client.offset("latest", log=self.log)

    def follow(self, start: int, is_stopped: Callable[[], bool], keys: Sequence[str | bytes] | None = None,
               tags: Sequence[str | bytes] | None = None) -> Generator[Record, None, None]:
        """Waits for records until another thread stops it. It notices that with the next heartbeat, within half a second."""
        read: Read = Read(self.client._client._cluster, start, None, None, "fail", "", self.log, keys=keys, tags=tags)
        with closing(self.client._iterate(Consumer(self.client._client, read).responses())) as responses:
            while not is_stopped() and (response := next(responses, None)) is not None:
                for record in read.batch(response) or ():
                    if is_stopped():
                        return
                    yield record
