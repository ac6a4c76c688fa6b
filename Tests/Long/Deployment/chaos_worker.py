"""A queue's worker for chaos_jobs.py, on the Python library. It ends with an error if any attempt begins early."""

import json
import os
import random
import sys
import time

import distlog

FOLLOW_UP_DELAY_MS: int = 1500


def handle(job: distlog.Job) -> None:
    began: float = time.time()
    task: dict = json.loads(job.value)
    # A delay counts from the cluster's time, which can be behind while one clock is wrong and another is missing.
    due: float = task["at_ms"] / 1000 if "at_ms" in task else job.timestamp / 1e9 + task.get("delay_ms", 0) / 1000
    if began < due:
        print(f"{task} at offset {job.offset} began {due - began:.3f} s early", file=sys.stderr, flush=True)
        os._exit(1)
    job.produce("results", task["name"])
    if task.get("has_follow_up"):
        follow_up: str = json.dumps({"name": task["name"] + "+", "delay_ms": FOLLOW_UP_DELAY_MS})
        job.produce("jobs", follow_up, delay=FOLLOW_UP_DELAY_MS / 1000)
    time.sleep(random.uniform(0, 0.5))  # so that faults hit running jobs
    if (luck := random.random()) < 0.1 and job.attempt < 3:
        job.fail("bad luck")
    elif luck > 0.95:
        job.retry_after(1)


if __name__ == "__main__":
    with distlog.Client(timeout=240) as client:
        client.queue("jobs", lease=3).run(handle, concurrency=3)
