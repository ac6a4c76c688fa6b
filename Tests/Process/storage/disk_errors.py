"""A real server under load whose disk fails at its k-th call. It must not acknowledge what is not
durable, and report the error.

    disk_errors.py [--kind write|sync|names|unlink] [--calls 1,2,7 | --calls 1-200] [--lasting] [--file meta] [--seed S]

The library in Tests/Support/Faults returns EIO for call number k after the server was ready. The kinds: write; sync (fsync,
fdatasync); names (rename, unlink, ftruncate); unlink (by retention, which is enabled). Without --lasting only this call
fails, and the next one would succeed. So a server that retries a sync would trust a disk that has lost data: what the
failed sync should have saved never reaches the disk, as on Linux. Within a second after the fault, Produce must be
refused, health must be NOT_SERVING, and a message must name file and errno. Then the server is stopped or killed,
sometimes with a power cut, and the next start must have all acknowledged records.
"""

# long: --seed ${DISTLOG_FAULT_SEED:-1} --kind write --calls ${DISTLOG_FAULT_CALLS:-1,2,40} => disk_errors
# long: --seed ${DISTLOG_FAULT_SEED:-1} --kind write --lasting --calls ${DISTLOG_FAULT_CALLS:-1,2,40} => disk_errors
# test: --seed ${DISTLOG_FAULT_SEED:-1} --kind sync --calls ${DISTLOG_FAULT_CALLS:-1,2,40} => disk_errors
# long: --seed ${DISTLOG_FAULT_SEED:-1} --kind sync --lasting --calls ${DISTLOG_FAULT_CALLS:-1,2,40} => disk_errors
# long: --seed ${DISTLOG_FAULT_SEED:-1} --kind write --file /meta --calls 1 => disk_errors
# long: --seed ${DISTLOG_FAULT_SEED:-1} --kind names --calls 1-5 => disk_errors
# long: --seed ${DISTLOG_FAULT_SEED:-1} --kind unlink --calls 1,2 => disk_errors
# bench: --kind sync --calls 1,2,40 => disk_errors

import argparse
import collections
import random
import sys
import time

from harness import checks, servers
from harness.checks import true
from harness.storage import faults, powercut
from harness.storage.faultyfolder import FENCED_WITHIN, Folder, numbers

ROUNDS_A_FOLDER = 20  # then a new folder, because each check reads the whole log
KINDS = {
    "write": faults.WRITE, "sync": faults.SYNC, "names": faults.RENAME | faults.UNLINK | faults.TRUNCATE,
    "unlink": faults.UNLINK,
}


class Figures:
    def __init__(self):
        self.files = collections.Counter()
        self.slowest = 0.0
        self.acknowledged = 0
        self.faults = 0


def rounds(workspace, options, figures):
    rng = random.Random(options.seed)
    folder = None
    for number, call in enumerate(options.calls):
        if number % ROUNDS_A_FOLDER == 0:
            if folder:
                folder.finish()
            folder = Folder(workspace, options, number // ROUNDS_A_FOLDER)
        before = folder.acknowledged()
        folder.start()
        try:
            file, what, took = folder.fault(KINDS[options.kind], call, options.lasting, number % 2 == 1, options.file)
            checks.in_time(took, FENCED_WITHIN, "refusing writes")
        except Exception as error:
            print(folder.server.log()[-3000:], file=sys.stderr)
            raise AssertionError(f"call {call} ({folder.faults.call} {folder.faults.path}): {error}") from error
        figures.files[f"{what} {file}"] += 1
        figures.slowest = max(figures.slowest, took)
        figures.faults += folder.faults["faults"]
        figures.acknowledged += folder.acknowledged() - before
        # In some rounds only the process ends, in others the power is cut, too.
        folder.end(number % 3 == 0, [None, *powercut.VARIANTS][number % 5], rng)
    folder.finish()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--kind", choices=list(KINDS), default="sync")
    parser.add_argument("--calls", type=numbers, default="1,2,40")
    parser.add_argument("--lasting", action="store_true", help="all later calls fail, too")
    parser.add_argument("--file", default="", help="only calls on paths that contain this text")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--segment", default="1MiB", help="small, so that segments roll under load")
    options = parser.parse_args()
    checks.give_up_after(60 + 10 * len(options.calls))
    figures = Figures()
    begun = time.monotonic()
    with servers.Workspace() as workspace:
        rounds(workspace, options, figures)
    files = ", ".join(f"{name} {count}" for name, count in figures.files.most_common())
    print(f"EIO, {options.kind}, {'lasting' if options.lasting else 'once'}, {len(options.calls)} rounds, seed "
          f"{options.seed}: {figures.faults} faults ({files}), {figures.acknowledged} records acknowledged, 0 lost, "
          f"refused after {figures.slowest:.3f} s at most; {(time.monotonic() - begun) / len(options.calls):.2f} s a round")
    true(figures.faults >= len(options.calls), "too few faults")
    true(figures.acknowledged > 0, "nothing was acknowledged")
    print("ok disk_errors")
    return 0


if __name__ == "__main__":
    sys.exit(main())
