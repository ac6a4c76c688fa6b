"""System calls that are interrupted or write only a part are no errors: a real server under load goes on and loses nothing.

    interrupted_calls.py [--records 3000] [--seed S]

The library in Tests/Support/Faults first lets every second write do only half of its first buffer. Then every third, and then
every second call that writes, syncs, truncates or reserves space ends with EINTR. Meanwhile new segments are started.
No record may be refused, and the next start must have all acknowledged records. This is rule 38.
"""

# ci: --seed ${DISTLOG_FAULT_SEED:-1} => interrupted_calls

import argparse
import errno
import sys

from harness import checks, servers
from harness.checks import equal, true
from harness.storage import faults
from harness.storage.faultyfolder import Folder, Options, join_producers, load

INTERRUPTIBLE = faults.WRITE | faults.SYNC | faults.TRUNCATE | faults.RESERVE
ROWS = (
    ("short writes", faults.WRITE, faults.SHORT_WRITE, 2),
    ("interrupted calls", INTERRUPTIBLE, errno.EINTR, 3),
    ("every second call interrupted", INTERRUPTIBLE, errno.EINTR, 2),
)


def run_under_load(folder, records, row):
    """Runs the server under load with such calls. Returns their number."""
    name, kinds, error, every = row
    folder.start()
    log_start = len(folder.server.log())
    folder.faults.arm(kinds, 1, error, lasting=every)
    try:
        load(folder, records)
    except AssertionError:
        print(folder.server.log()[log_start:][-1500:], file=sys.stderr)
        raise
    folder.server.kill()
    join_producers(folder)
    met = folder.faults["faults"]
    folder.faults.disarm()
    folder.disk.begin()
    true(met > 0, f"{name}: there was none")
    true("failed" not in folder.server.log()[log_start:], folder.server.log()[log_start:][-1500:])
    return met


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--records", type=int, default=3000)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    checks.give_up_after(180)
    with servers.Workspace() as workspace:
        folder = Folder(workspace, Options(arguments.seed), 0)
        for row in ROWS:
            print(f"{row[0]}: {run_under_load(folder, arguments.records, row)}, seed {arguments.seed}")
        folder.start()
        equal(folder.server.terminate(), 0, "exit code")
        print(f"{folder.acknowledged()} records acknowledged, 0 lost")
    print("ok interrupted_calls")
    return 0


if __name__ == "__main__":
    sys.exit(main())
