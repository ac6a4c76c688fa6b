"""A job at recurring times: recurring.py SECONDS. Start any number of these: each time adds one job."""

import sys

import distlog

INTERVAL: int = int(sys.argv[1])


def report(job: distlog.Job) -> None:
    time = dict(job.headers)["distlog-schedule-time"].decode()
    # The output is stored together with the job's end, so no crash can double it.
    job.produce("reports", f"report for {time}")


with distlog.Client() as client:
    client.create_log("reports", if_not_exists=True)
    client.create_queue("reporting", if_not_exists=True)
    # For a time of day, pass cron="0 3 * * *" and zone="Europe/Berlin" instead of `every`.
    client.set_schedule("reporting", "sales", every=INTERVAL)
    client.queue("reporting").run(report)
