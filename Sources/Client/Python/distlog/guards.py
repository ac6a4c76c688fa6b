"""Guards, which make a write depend on the records of some keys and tags."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import Any

from .protocol.messages import message

_Guard: Any = message("log.v1.Guard")
_TEXT: re.Pattern[str] = re.compile(r"([0-9]+)(?:~((?:[ktw][A-Za-z0-9+/]{2,}\.)+)(?:n([0-9]+)\.)?([0-9]+)\.([0-9]+)\.([0-9]+))?")


@dataclass(frozen=True)
class Guard:
    """A write with it is stored only if the log has no record with one of these keys or tags at or after `offset`.

    Without keys and tags, it concerns the keys of the written records, so `Guard(0)` means that those are new.
    """

    offset: int
    _: KW_ONLY
    keys: Sequence[str | bytes] = ()
    tags: Sequence[str | bytes] = ()
    origin: bytes = field(default=b"", repr=False)
    """In a history's guard: which log was read. By that, the servers notice a restore, or a new log of the same name."""

    @property
    def text(self) -> str:
        """The whole guard in one word, to be stored with a snapshot. The command line, HTTP and Swift take it, too."""
        seen: Any = messages_of(self)[0]
        words: list[str] = [kind + base64.b64encode(term).decode().rstrip("=")
                            for kind, terms in (("k", seen.keys), ("t", seen.tags), ("w", seen.with_tags)) for term in terms]
        if not words:
            return str(self.offset)
        if seen.records and seen.counted_end == seen.offset:
            words.append(f"n{seen.records - 1}")
        return f"{self.offset}~{'.'.join(words)}.{seen.log_id}.{seen.history}.{seen.erasures}"

    @staticmethod
    def from_text(text: str) -> Guard:
        """The guard whose `text` this is."""
        try:
            if not (match := _TEXT.fullmatch(text)):
                raise ValueError("it has another form")
            offset, words, count, log_id, history, erasures = match.groups("")
            seen: Any = _Guard(offset=int(offset))
            for word in words.split(".")[:-1]:
                {"k": seen.keys, "t": seen.tags, "w": seen.with_tags}[word[0]].append(base64.b64decode(word[1:] + "=="))
            if int(erasures or 0):
                seen.log_id, seen.history, seen.erasures = int(log_id), int(history), int(erasures)
            if count:
                seen.records, seen.counted_end = int(count) + 1, seen.offset
        except ValueError as error:
            raise ValueError(f"{text[:80]!r} is not the text of a guard: {error}") from None
        return guard_of(seen)


Guards = Guard | list[Guard] | tuple[Guard, ...] | None
"""One guard, or several that must all hold."""


def terms_of(name: str, terms: Iterable[str | bytes], one: str | bytes | None = None) -> list[bytes]:
    """The keys or tags of the argument `name`, and `one` more."""
    if isinstance(terms, (str, bytes)):
        raise TypeError(f"`{name}` is a list, not one {type(terms).__name__}")
    found: list[bytes] = [term.encode() if isinstance(term, str) else term for term in (terms if one is None else [*terms, one])]
    if not all(isinstance(term, bytes) for term in found):
        raise TypeError(f"each of the `{name}` must be str or bytes")
    if b"" in found:
        raise ValueError(f"one of the `{name}` is empty")
    return found


def guard_of(message: Any) -> Guard:
    rest: Any = _Guard()
    rest.CopyFrom(message)
    for name in "offset", "keys", "tags":
        rest.ClearField(name)
    return Guard(message.offset, keys=tuple(message.keys), tags=tuple(message.tags), origin=rest.SerializeToString())


def messages_of(guards: Guards) -> list[Any]:
    if guards is None:
        return []
    messages: list[Any] = []
    # Not a subclass of list: an empty `History` must not pass for "no guards".
    for guard in guards if isinstance(guards, (list, tuple)) and type(guards) in (list, tuple) else [guards]:
        if not isinstance(guard, Guard):
            raise TypeError(f"a guard is a distlog.Guard, such as `history.guard`, not {type(guard).__name__}")
        messages.append(_Guard(offset=guard.offset, keys=terms_of("keys", guard.keys), tags=terms_of("tags", guard.tags)))
        messages[-1].MergeFromString(guard.origin)
    return messages
