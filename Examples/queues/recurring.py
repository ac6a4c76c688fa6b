"""A job that schedules its next run: recurring.py SECONDS. Start any number of these: there is always one such job."""

import sys

import distlog

INTERVAL: float = float(sys.argv[1])


def report(job: distlog.Job) -> None:
    run = int(job.value)
    # Both outputs are stored together with this job's end, so no crash can skip a run or double it.
    job.produce("reports", f"report {run}")
    job.produce("schedule", str(run + 1), id=job.id, delay=INTERVAL)


with distlog.Client() as client:
    client.create_log("reports", if_not_exists=True)
    client.create_queue("schedule", if_not_exists=True)
    client.produce("1", log="schedule", id="report")  # dropped if the queue has a job with this id
    client.queue("schedule").run(report)
