"""gRPC's status codes."""

from __future__ import annotations

import enum
import sys


class StatusCode(enum.Enum):
    """A code of gRPC's doc/statuscodes.md. It has the name, value and hash of its twin in `grpc.StatusCode`, and equals it."""

    OK = (0, "ok")
    CANCELLED = (1, "cancelled")
    UNKNOWN = (2, "unknown")
    INVALID_ARGUMENT = (3, "invalid argument")
    DEADLINE_EXCEEDED = (4, "deadline exceeded")
    NOT_FOUND = (5, "not found")
    ALREADY_EXISTS = (6, "already exists")
    PERMISSION_DENIED = (7, "permission denied")
    RESOURCE_EXHAUSTED = (8, "resource exhausted")
    FAILED_PRECONDITION = (9, "failed precondition")
    ABORTED = (10, "aborted")
    OUT_OF_RANGE = (11, "out of range")
    UNIMPLEMENTED = (12, "unimplemented")
    INTERNAL = (13, "internal")
    UNAVAILABLE = (14, "unavailable")
    DATA_LOSS = (15, "data loss")
    UNAUTHENTICATED = (16, "unauthenticated")

    def __eq__(self, other: object) -> bool:
        return other is self or other is self.for_application()

    def __hash__(self) -> int:
        return hash(self.name)

    def for_application(self) -> StatusCode:
        """The twin, if the program has imported grpcio. So a comparison with that holds also if it uses `is`."""
        twin: StatusCode = getattr(getattr(sys.modules.get("grpc"), "StatusCode", None), self.name, self)
        return twin
