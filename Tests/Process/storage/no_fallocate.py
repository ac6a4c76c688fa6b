"""A real server on a file system without fallocate: the space of memory-mapped files must be allocated all the same.

    no_fallocate.py

On a full disk, a write to a hole in a mapped file causes SIGBUS. The library in Tests/Support/Faults returns EOPNOTSUPP for
each fallocate. Then each index must use as much space on the disk as its size. `full_disk.py --disk ext3` fills a real
file system of this kind, if it can be mounted. This is rule 37.
"""

# ci: => no_fallocate

import errno
import sys

from harness import checks, servers
from harness.checks import equal, true
from harness.storage import faults


def main():
    checks.give_up_after(60)
    with servers.Workspace() as workspace:
        server = workspace.server()
        shim = faults.Faults(workspace, server)
        shim.arm(faults.RESERVE, 1, errno.EOPNOTSUPP, lasting=True)
        server.start()
        indexes = list(server.data.rglob("*.index"))
        true(indexes and shim["faults"] > 0, "there is no index, or no space was reserved for it")
        for index in indexes:
            found = index.stat()
            true(found.st_size > 1 << 20, f"{index.name} has {found.st_size} bytes")
            true(found.st_blocks * 512 >= found.st_size, f"{index.name} takes {found.st_blocks * 512} bytes on the disk")
        equal(server.terminate(), 0, "exit code")
    print("ok no_fallocate")
    return 0


if __name__ == "__main__":
    sys.exit(main())
