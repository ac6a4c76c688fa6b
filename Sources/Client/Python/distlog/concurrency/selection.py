"""Waits until one of several sockets is ready."""

from __future__ import annotations

import select
import socket
from collections.abc import Callable, Mapping


class Selection:
    """A fixed set of sockets, for one wait at a time. It prefers `poll`, since `select` takes no descriptor above 1023."""

    def __init__(self, watched: Mapping[socket.socket, tuple[object, bool]]) -> None:
        """`watched` says for each socket whether it is also ready when it is writable."""
        self._watched: Mapping[socket.socket, tuple[object, bool]] = watched
        self.sockets: dict[int, socket.socket] = {sock.fileno(): sock for sock in watched}
        self._kind: Callable[[], select.poll] | None = getattr(select, "poll", None)
        self._writers: list[int] = [sock.fileno() for sock, (_, writes) in watched.items() if writes]
        # Takes milliseconds, and returns the ready descriptors with their events.
        self.wait: Callable[[int], list[tuple[int, int]]]
        if self._kind:
            poll: select.poll = self._kind()
            for number in self.sockets:
                poll.register(number, select.POLLIN | select.POLLOUT * (number in self._writers))
            self.wait = poll.poll
        else:
            self.wait = self._select

    def is_for(self, watched: Mapping[socket.socket, tuple[object, bool]]) -> bool:
        """Whether it can be used again. gevent may have replaced `poll` meanwhile."""
        return watched == self._watched and self._kind is getattr(select, "poll", None)

    def _select(self, milliseconds: int) -> list[tuple[int, int]]:
        ready: tuple[list[int], ...] = select.select(list(self.sockets), self._writers, self._writers, milliseconds / 1000)
        return [(number, 0) for numbers in ready for number in numbers]
