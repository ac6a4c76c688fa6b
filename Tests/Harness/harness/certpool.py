"""Sets of development certificates that tests take turns with. Making a set costs more than many a check."""

import atexit
import fcntl
import itertools
import os
import pathlib
import shutil
import subprocess
import tempfile

from harness import REPOSITORY

SCRIPT = REPOSITORY / "scripts/certs.sh"


def folder():
    """The pool lasts as long as the process that first asks for it. Its children share it."""
    if "TEST_CERTIFICATES" not in os.environ:
        os.environ["TEST_CERTIFICATES"] = path = tempfile.mkdtemp(prefix="distlog-certs-")
        owner = os.getpid()
        atexit.register(lambda: os.getpid() == owner and shutil.rmtree(path, ignore_errors=True))
    return pathlib.Path(os.environ["TEST_CERTIFICATES"])


def copy_to(target):
    """Copies a set to the new folder `target`. No other test gets this set until the returned file is closed."""
    for number in itertools.count():
        source, lease = folder() / str(number), open(folder() / f"{number}.lock", "w")
        try:
            fcntl.flock(lease, fcntl.LOCK_EX | fcntl.LOCK_NB)
            break
        except BlockingIOError:
            lease.close()
    last = source / "curl.conf"
    if not last.exists():
        subprocess.run([SCRIPT, source], check=True, stdout=subprocess.DEVNULL, timeout=120)
    shutil.copytree(source, target, copy_function=shutil.copy)
    (target / last.name).write_text(last.read_text().replace(str(source), str(target)))
    return lease
