"""A disk that fails with EIO while a real server creates its folder, starts, or stops.

    errors_at_ends.py [--calls 1-6 | --calls 1-40] [--seed S]

For each k, the k-th call below the data folder fails once. This counts all calls that write, sync, rename, unlink,
truncate, open, map or reserve. It happens while a folder is created, while a server starts on the folder of a killed
one, and after SIGTERM. The server ends with exit code 74 and a message with file and errno, unless it did not need this
call. The next start, without faults, has everything that was acknowledged.
"""

# ci: --seed ${DISTLOG_FAULT_SEED:-1} => errors_at_ends
# bench: => errors_at_ends

import argparse
import collections
import errno
import pathlib
import random
import sys

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.storage import faults, powercut
from harness.storage.faultyfolder import FENCED_WITHIN, LONG, Folder, Options, join_producers, load, numbers

ALL = (faults.WRITE | faults.SYNC | faults.RENAME | faults.UNLINK | faults.TRUNCATE | faults.OPEN | faults.MAP
       | faults.RESERVE)


def check_error_report(folder, code, said):
    """Checks that the server has ended because of the fault, and has reported it."""
    equal(code, 74, f"exit code after {folder.faults.call} of {folder.faults.path} failed; it said {said!r}")
    # Messages name a new file by its final name.
    name = pathlib.Path(folder.faults.path).name.removesuffix(".new")
    true(name in said and f"errno {errno.EIO}" in said, f"neither {name} nor the errno in {said!r}")


def start_with_fault(folder, call):
    """Starts the server with a fault. Returns the outcome."""
    log_start = len(folder.server.log())
    folder.faults.arm(ALL, call)
    try:
        folder.server.start()
        outcome = "went on" if folder.faults["faults"] else "never came"
    except AssertionError:
        check_error_report(folder, folder.server.process.returncode, folder.server.log()[log_start:])
        outcome = "refused"
    folder.server.kill()
    folder.faults.disarm()
    return outcome


def create(workspace, options, number, call, rng):
    folder = Folder(workspace, options, f"new{number}")
    outcome = start_with_fault(folder, call)
    folder.disk.cut(rng.choice(powercut.VARIANTS), rng)
    folder.start()
    load(folder, 5)
    folder.server.kill()
    join_producers(folder)
    folder.disk.begin()
    folder.start()
    folder.server.kill()
    return outcome


def restart(folder, call, rng):
    """Starts the server after a kill and a power cut."""
    folder.start()
    load(folder, 50)
    folder.server.kill()
    join_producers(folder)
    folder.disk.cut(rng.choice(powercut.VARIANTS), rng)
    outcome = start_with_fault(folder, call)
    folder.disk.cut(rng.choice(powercut.VARIANTS), rng)
    return outcome


def stop(folder, call, rng):
    """The fault occurs while the server drains or closes the log."""
    folder.start()
    load(folder, 50)
    log_start = len(folder.server.log())
    folder.faults.arm(ALL, call)
    code = folder.server.terminate()
    join_producers(folder)
    outcome = "never came"
    if folder.faults["faults"]:
        outcome = f"exit {code}"
        check_error_report(folder, code, folder.server.log()[log_start:])
    else:
        equal(code, 0, "exit code without a fault")
    folder.faults.disarm()
    folder.disk.cut(rng.choice(powercut.VARIANTS), rng)
    return outcome


def idle(workspace, options):
    """Retention meets the fault while there are no writes. Health reports it within a second."""
    folder = Folder(workspace, options, "idle")
    folder.start()
    load(folder, 6000)
    equal(folder.server.terminate(), 0, "exit code")  # not killed, because recovery also removes files
    join_producers(folder)
    folder.disk.begin()
    folder.server.flags += ["--logs-retention-bytes", "1MiB"]
    log_start = len(folder.server.log())
    folder.faults.arm(faults.UNLINK, 1)
    folder.server.start()
    within(LONG, lambda: folder.faults["fault_time"], "retention removes a file")
    with stubs.channel(folder.server.address, folder.credentials) as channel:
        took = folder.fenced(channel)
        checks.in_time(took, FENCED_WITHIN, "reporting NOT_SERVING")
    check_error_report(folder, folder.server.terminate(), folder.server.log()[log_start:])
    folder.faults.disarm()
    folder.disk.begin()
    folder.finish()
    return "not serving"


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--calls", type=numbers, default="1,4,9,14")
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    checks.give_up_after(60 + 20 * len(arguments.calls))
    options, rng, figures = Options(arguments.seed), random.Random(arguments.seed), collections.Counter()
    with servers.Workspace() as workspace:
        old = Folder(workspace, options, 0)
        for number, call in enumerate(arguments.calls):
            for name, body in (("create", lambda: create(workspace, options, number, call, rng)),
                               ("start", lambda: restart(old, call, rng)), ("stop", lambda: stop(old, call, rng))):
                try:
                    figures[f"{name}: {body()}"] += 1
                except Exception as error:
                    for server in workspace.servers[-1:] + [old.server]:
                        print(server.log()[-1500:], file=sys.stderr)
                    raise AssertionError(f"{name}, call {call}, seed {arguments.seed}: {error}") from error
        old.finish()
        figures[f"idle: {idle(workspace, options)}"] += 1
        acknowledged = len(old.history.acknowledged)
    told = ", ".join(f"{name} {count}" for name, count in sorted(figures.items()))
    print(f"{3 * len(arguments.calls)} rounds, seed {arguments.seed}: {told}; {acknowledged} records acknowledged, 0 lost")
    true(figures["create: refused"] > 0 and figures["start: refused"] > 0, "no start was refused")
    true(figures["stop: exit 74"] > 0, "no stop met a fault")
    print("ok errors_at_ends")
    return 0


if __name__ == "__main__":
    sys.exit(main())
