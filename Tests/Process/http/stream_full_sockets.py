"""Small events go straight to a follower's socket. What a full socket does not take has to follow, once and in order."""

import pathlib
import sys
import time

from harness import checks, servers
from harness.clients import logclient
from harness.clients.streams import Stream

check = checks.Checks()
# More than the buffers of both sockets hold.
VALUES = [f"{number:05}" * 2000 for number in range(800)]


def is_held_back(port):
    def unsent():
        sockets = map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines())
        return sum(int(each[4][:8], 16) for each in sockets if each[1].endswith(f":{port:04X}"))

    before = unsent()
    time.sleep(0.3)
    return 0 < before == unsent()


def follow_slowly(workspace, tls):
    rules = workspace.path / "rules.csv"
    rules.write_text(servers.POLICY.read_text() + "p, anonymous, *, consume\n")
    server = workspace.server("--listen-http", "127.0.0.1:0", "--http-tls", tls, "--acl-policy", str(rules), data=tls).start()
    for first in range(0, len(VALUES), 100):
        logclient.Client(server).produce("", *[value.encode() for value in VALUES[first:first + 100]])
    stream = Stream(server, name="default", who="root" if tls == "on" else None)
    events = stream.events("view=records")
    checks.within(10, lambda: is_held_back(stream.port), "the socket is full")
    for offset, value in enumerate(VALUES):
        checks.true(events.take("message")["value"] == value, f"record {offset} differs")


@check
def with_tls(workspace):
    follow_slowly(workspace, "on")


@check
def without_tls(workspace):
    follow_slowly(workspace, "off")


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace, only=sys.argv[1:]))
