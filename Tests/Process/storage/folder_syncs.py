"""A failed sync of the log's folder stops writes, also if it was not the writer's. This is rule 33.

    folder_syncs.py
"""

import random
import sys

from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client
from harness.security.passwords import reason
from harness.storage import faults

check = checks.Checks()


@check
def a_failed_sync_for_a_checkpoint_stops_writes(workspace):
    def refusal(value):
        if (found := reason(lambda: client.produce("a", value))) is None:
            written.append(value)
        return found

    def segments():
        return len(list(folder.glob("*.store")))
    written = []
    server = workspace.server("--storage-segment-bytes", "1MiB")
    shim = faults.Faults(workspace, server)
    client = Client(server.start())
    client.create("a")
    [folder] = {store.parent for store in server.data.glob("logs/*/*.store")}
    # Unless the reserve changes, the first sync is for the new segment, and the second for the checkpoint of the closed one.
    shim.arm(faults.SYNC, 2, only=f"{folder.name}$")
    within(HANG, lambda: refusal(random.Random(1).randbytes(400_000)) or segments() == 2, "a segment is closed")
    within(HANG, lambda: refusal(b"small") == "STORAGE_FAILED", "writes are refused")
    equal(shim.path, str(folder))
    true(segments() <= 2, "only the next segment has stopped the writes")
    equal(server.terminate(), 74, "exit code")
    shim.disarm()
    true(Client(server.start()).read("a")[:len(written)] == written, "the acknowledged records are there after a restart")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace, only=sys.argv[1:]))
