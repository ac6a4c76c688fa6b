"""What an application creates at each start stays usable beside the servers' retention and an operator's changes.

    declared_logs.py [CHECK ...]
"""

import os
import sys

from distlog import DistlogError, Record
from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients import pythonlibrary, streams
from harness.clients.logclient import Client
from harness.clients.pythonlibrary import raises, values, warnings
from harness.clients.stubs import log_pb2 as pb

check = checks.Checks()
DAY = 86_400


def limits(info):
    return info.retention_seconds, info.retention_bytes


@check
def an_indexed_log_inherits_no_retention(cluster, client):
    equal(limits(client.create_log("plain")), (DAY, 1 << 20))
    equal(limits(client.create_log("accounts", index=True)), (None, None))
    for log in "accounts", "plain":
        for number in range(8):
            client.produce(Record(bytes(500_000), f"k{number}"), log=log)
    within(HANG, lambda: client.describe_log("plain").offsets.start > 0, "retention")
    equal(len(client.history("accounts", key="k0")), 1, "the oldest history")
    equal(limits(client.update_log("accounts", index=False)), (None, None), "the limits without the index")


@check
def a_log_that_gets_an_index_keeps_the_limits_in_force(cluster, client):
    client.create_log("late")
    cluster.client("log", "set", "late", "--index", "on", says="keeps the retention that was in force")
    equal(limits(client.describe_log("late")), (DAY, 1 << 20))
    client.create_log("partly", retention_seconds=60)
    with warnings() as said:
        equal(limits(client.update_log("partly", index=True, retention_bytes=None)), (60, None))
    true("retention_seconds=None" in said[0], said)
    client.create_log("compacted")
    equal(limits(client.update_log("compacted", index=True, compact=True)), (None, None))


@check
def values_that_an_operator_has_set_stay_and_fail_no_start(cluster, client):
    client.create_log("source")
    starts = {
        "log": ("--retention-age", "1h", "2h", lambda: client.create_log("log", retention_seconds=3600, if_not_exists=True)),
        "queue": ("--max-jobs", "10", "20", lambda: client.create_queue("queue", max_jobs=10, if_not_exists=True)),
        "group": ("--max-attempts", "3", "4", lambda: client.create_group("group", "source", max_attempts=3, if_not_exists=True))}
    for kind, (flag, own, other, start) in starts.items():
        create = [kind, "create", kind, *["source"] * (kind == "group"), "--if-not-exists", flag]
        start()
        if kind != "log":  # a pause is no setting
            cluster.client(kind, "pause", kind)
        cluster.client(*create, other, code=1, says="exists")
        cluster.client(kind, "set", kind, flag, other)
        cluster.client(*create, own)
        start()
    equal((client.describe_log("log").retention_seconds, client.describe_queue("queue").options["max_jobs"],
           client.describe_group("group").options["max_attempts"]), (7200, 20, 4))
    for options in {"index": True}, {"compact": True}, {"content_type": "text/csv"}:
        raises(DistlogError, lambda options=options: client.create_log("log", if_not_exists=True, **options), "LOG_EXISTS")
    cluster.client("log", "create", "log", "--if-not-exists", "--index", "on", code=1, says="exists")
    raises(DistlogError, lambda: client.create_queue("log", if_not_exists=True))
    raises(DistlogError, lambda: client.create_queue("queue", content_type="text/csv", if_not_exists=True), "content type")
    raises(DistlogError, lambda: client.create_group("group", "log", if_not_exists=True))
    stream = streams.Stream(cluster.leader())
    stream.put(distlog_compact="true", distlog_compact_after="1h")
    client.update_log(stream.name, compact_after_seconds=7200)
    stream.put(200, distlog_compact="true", distlog_compact_after="1h")
    stream.put(409, distlog_index="true")


@check
def the_commits_of_a_cursor_do_not_count_for_the_size_of_the_default_log(cluster, _):
    server = cluster.workspace.server("--storage-segment-bytes", "1MiB", "--logs-retention-bytes", "2MiB", data="alone").start()
    with pythonlibrary.connect(server, timeout=HANG) as client:
        client.produce("one", "two", log="default")
        stub = Client(server).cursors
        while len(list(server.data.glob("logs/*/*.store"))) < 5 and not any(server.data.glob("logs/*/*.pack")):
            requests = [pb.CommitCursorRequest(name=f"busy-{number}", metadata=os.urandom(128).hex()) for number in range(200)]
            for call in [stub.CommitCursor.future(request, timeout=HANG) for request in requests]:
                call.result()
        within(HANG, lambda: any(server.data.glob("logs/*/*.pack")), "the commits leave the disk")
        equal(values(client, "default"), ["one", "two"])


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        made = streams.cluster(workspace, "--logs-retention-age", "1d", "--logs-retention-bytes", "1MiB", elections=False)
        with pythonlibrary.client(made, timeout=HANG) as library:
            sys.exit(check.run(made, library, only=sys.argv[1:]))
