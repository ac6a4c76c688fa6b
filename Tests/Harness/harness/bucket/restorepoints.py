"""Lists, awaits and restores the restore points of a bucket."""

import json
import subprocess

from harness import checks, servers
from harness.checks import equal, true, within

# Such a server neither fetches evicted records back, nor evicts the few new ones.
LOCAL = {"local_bytes": "1GiB", "interval": "300ms"}


def offline(*words, code=0, says=""):
    done = subprocess.run([servers.program("distlogd"), *map(str, words)], capture_output=True, text=True,
                          timeout=checks.HANG, stdin=subprocess.DEVNULL, check=False)
    equal(done.returncode, code, f"exit code of distlogd {words[0]} ({done.stderr[-400:]})")
    true(says in done.stdout + done.stderr, f"{says!r} is not in {done.stdout[-400:] + done.stderr[-600:]!r}")
    return done.stdout


def restore(bucket, *words, **expected):
    return offline("restore", "--from-bucket", *bucket.flags(), *words, **expected)


def points(bucket):
    return [json.loads(line) for line in restore(bucket, "--list", "-o", "json").splitlines()]


def status(cluster):
    return json.loads(cluster.client("-o", "json", "bucket", "status"))


def await_point(cluster, bucket):
    """Waits until the bucket offers a restore point with all that is acknowledged now."""
    index = status(cluster)["commitIndex"]

    def is_saved():
        now = status(cluster)
        return (now["state"] == "current" or now["restorePointIndex"] >= index) and now["restorePointIndex"]
    saved = within(30, is_saved, "a restore point is committed")
    within(30, lambda: any(int(name.split("-")[-2]) >= saved for name in bucket.list("restore-points/")), "it is announced")
