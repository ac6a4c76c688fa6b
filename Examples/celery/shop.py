"""A Celery project on distlog. It finds its cluster as `distlog-client` does.

    celery --app shop worker      # in this folder
    python shop.py 1000           # adds so many tasks
"""

import os
import sys

from celery import Celery

app = Celery("shop")
app.conf.update(
    broker_url="distlog://",  # the variable CELERY_BROKER_URL replaces it
    # With these three, no task is lost with its worker, and one that fails becomes a dead job.
    task_acks_late=True,
    task_acks_on_failure_or_timeout=False,
    task_reject_on_worker_lost=True,
)


@app.task(name="send_receipt")
def send_receipt(order: int) -> None:
    """A task can run twice if its worker dies, so this one overwrites its own file."""
    os.makedirs("receipts", exist_ok=True)
    with open(f"receipts/{order}.txt", "w") as receipt:
        receipt.write(f"Thank you for order {order}.\n")


if __name__ == "__main__":
    for order in range(int(sys.argv[1])):
        send_receipt.delay(order)
