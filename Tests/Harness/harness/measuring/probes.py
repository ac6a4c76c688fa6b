"""Single measurements of a running server."""

import time

from harness import checks


def call(connection):
    checks.equal(connection.reply(connection.start("/log.v1.Log/GetServers", b"")).status, 0, "status")
    return connection


def settled(server):
    """Resident memory in bytes, once it does not change any more."""
    last = server.resident_bytes()
    for _ in range(40):
        time.sleep(0.25)
        now = server.resident_bytes()
        if abs(now - last) < 64 << 10:
            return now
        last = now
    return last
