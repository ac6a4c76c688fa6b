"""`log set --dry-run` and its confirmation name the records that the command deletes.

    previews.py [CHECK ...]
"""

import json
import sys
import time

from harness import checks, servers
from harness.checks import equal, within
from harness.clients.stubs import log_pb2 as pb
from harness.storage.offlinetools import single
from harness.storage.packedlogs import MIB
from harness.storage.packfiles import files

check = checks.Checks()


def preview(cluster, log, flags):
    return json.loads(cluster.client("log", "set", log, *flags.split(), "--dry-run", "-o", "json"))["startOffset"]


def apply(cluster, client, starts, flags):
    """Expects these starts of logs from the preview, and then from the command, which has to be confirmed."""
    for log, start in starts.items():
        equal(preview(cluster, log, flags), start, f"the preview of {log} {flags}")
        cluster.client("log", "set", log, *flags.split(), text=b"", code=64, says=f"-{start - 1}. Nothing was done")
        cluster.client("log", "set", log, *flags.split(), "--yes")
    within(60, lambda: {log: client.offsets(log)[0] for log in starts} == starts, f"{flags} leads to {starts}")


@check
def age_is_the_time_since_the_append(workspace):
    cluster, node, client = single(workspace)
    for log in "ahead", "behind":
        client.create(log)
    for log, seconds in ("default", 120), ("ahead", 120), ("behind", -86_400):
        record = pb.Record(value=b"x", timestamp_unix_nano=time.time_ns() + seconds * 10**9)
        client.log.Produce(pb.ProduceRequest(log=log, records=[record] * 3), timeout=30)
        equal(preview(cluster, log, "--retention-age 1h"), 0, f"the start of {log}")
    equal(preview(cluster, "default", "--retention-age 1ms"), 3)
    equal(len(files(node, "*.store")), 1, "segments after a preview")
    apply(cluster, client, {"default": 3, "ahead": 3, "behind": 3}, "--retention-age 1ms")


@check
def sizes_counts_and_cursors_count_as_in_retention(workspace):
    cluster, _, client = single(workspace)
    client.create("orders")
    logs = "default", "orders"
    for log in logs:
        for size in [MIB // 4] * 9 + [1] * 11:
            client.produce(log, bytes(size))
        cluster.client("cursor", "set", "billing", "--log", log, "--to", "12")
    starts = {log: preview(cluster, log, "--retention-bytes 1MiB") for log in logs}
    equal(starts["orders"], 5)
    apply(cluster, client, starts, "--retention-bytes 1MiB")
    apply(cluster, client, dict.fromkeys(logs, 12), "--retention-records 2 --retain-for-cursors on")
    for log in logs:
        equal(preview(cluster, log, "--retention-age 1ms"), 12, f"the start of {log} while its cursor holds it")
    apply(cluster, client, dict.fromkeys(logs, 18), "--retain-for-cursors off")


if __name__ == "__main__":
    checks.give_up_after(900)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
