"""What the client asks of the servers' version.

Servers before 2.0 would silently ignore parts of its requests, so it refuses them. Servers of 2.0 would ignore the fields of
`NEW_FIELDS`. Once a cluster has feature level 12, all its servers know those. The client learns the level from the list of
servers, so a call needs no further round trip unless it is about to be refused.
"""

from __future__ import annotations

from typing import Any

from ..codes import StatusCode
from ..protocol.messages import Message
from ..types import DistlogError

LEVEL: int = 12
FLOOR: int = 11  # a cluster of this level has no server before 2.0
# Servers before 2.0 tell their version only to callers with the right `cluster.read`. So the client calls this method, which
# 2.0 has added, and which changes nothing. Any answer but UNIMPLEMENTED shows that the server has the method.
PROBE: str = "/log.v1.Logs/ListErasures"
# Only what users ask for belongs here. A field that the library sets by itself must be harmless to ignore.
# The values are what users call the fields. The batches of a ProduceStream are not checked.
NEW_FIELDS: dict[str, str] = {
    "log.v1.ListErasuresRequest.finished": "a list of finished erasures",
    "log.v1.ConsumeRequest.with_tags": "`with_tags`",
    "log.v1.ConsumeRequest.after": "a history that starts at a guard",
    "log.v1.EraseRequest.with_tags": "`with_tags`",
    "log.v1.GroupConfig.tags": "a group with `tag_filter`",
}


def new_field(message: Any) -> str | None:
    """What users call a new field that is set in this message, or in one inside it."""
    for field, value in message.ListFields():
        if title := NEW_FIELDS.get(field.full_name):
            return title
        if field.message_type:
            for inner in [value] if isinstance(value, Message) else value:  # of a map, these are its keys
                if isinstance(inner, Message) and (title := new_field(inner)):
                    return title
    return None


def too_old(server: str) -> DistlogError:
    return DistlogError(StatusCode.UNIMPLEMENTED, "UNIMPLEMENTED", f"{server} runs a version before 2.0, which this client "
                        "does not support: upgrade the servers first, or use a client of their version")


def level_too_low(title: str) -> DistlogError:
    return DistlogError(StatusCode.FAILED_PRECONDITION, "FEATURE_LEVEL", f"the cluster needs feature level {LEVEL} for {title}: "
                        "upgrade all servers to 2.1, then run `distlog-client cluster upgrade`")
