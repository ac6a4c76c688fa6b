"""Examples/celery keeps all its tasks through a kill of the leader, and a kill and restart of its worker."""

import os
import shutil
import subprocess
import sys

from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients import pythonlibrary, pythonprograms
from harness.workers.celeryworkers import celery

TASKS = 1000
QUEUE = "celery-celery"
NAME = "shop@test"
WORKER = ("--app", "shop", "worker", "--hostname", NAME, "--concurrency", 2)
check = checks.Checks()


def installed(folder):
    """A folder with the library as pip installs it. Its entry point is how Celery knows the URL."""
    source = shutil.copytree(pythonprograms.LIBRARY, folder / "source", ignore=shutil.ignore_patterns("build", "__pycache__"))
    subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-index", "--no-deps",
                    "--no-build-isolation", "--no-compile", "--target", folder / "site", source], check=True, timeout=10 * HANG)
    return folder / "site"


@check
def no_task_is_lost_with_the_leader_or_the_worker(cluster, client):
    folder = shutil.copytree(servers.REPOSITORY / "Examples/celery", cluster.workspace.path / "shop")
    receipts = folder / "receipts"
    receipts.mkdir()
    variables = pythonprograms.environment(cluster.nodes[0], QUEUE, CELERY_BROKER_URL=f"distlog://{cluster.addresses()}?lease=5s")
    variables["PYTHONPATH"] = str(installed(cluster.workspace.path))
    subprocess.run([sys.executable, "shop.py", str(TASKS)], cwd=folder, env=variables, check=True, timeout=10 * HANG)
    # A task blocks when it opens a named pipe. So each fault meets running tasks, on a machine of any speed.
    first, second = receipts / "300.txt", receipts / "600.txt"
    os.mkfifo(first)
    os.mkfifo(second)

    with celery(folder, variables, *WORKER) as worker:
        within(60, (receipts / "310.txt").exists, "the worker has passed the first pipe")
        cluster.leader().kill()
        within(60, (receipts / "599.txt").exists, "the worker goes on with a new leader")
        within(60, lambda: {300, 600} <= {job.offset for job in client.jobs(QUEUE, "running")}, "both children are blocked")
        with celery(folder, variables, "--app", "shop", "inspect", "ping", "--destination", NAME, "--timeout", HANG) as probe:
            true("pong" in probe.finish(), probe.output())
        true("ERROR" not in worker.output(), "the worker has logged an error")
    first.unlink()
    second.unlink()
    with celery(folder, variables, *WORKER) as worker:
        within(60, lambda: client.describe_queue(QUEUE).handled == TASKS, "all tasks are handled")
        worker.stop()
    equal([(receipts / f"{order}.txt").read_text() for order in range(TASKS)],
          [f"Thank you for order {order}.\n" for order in range(TASKS)], "the receipts")


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=clusters.CALM).start().await_followers()
        with pythonlibrary.client(cluster, timeout=HANG) as client:
            return check.run(cluster, client)


if __name__ == "__main__":
    sys.exit(main())
