"""The member of the Python library that shares a group with Examples/http-workers. The file $HOME/faults makes two items bad."""

import json
import os
import pathlib
import signal
import threading

import distlog


def bill(work: distlog.Work) -> None:
    order = json.loads(work.value)
    if (pathlib.Path.home() / "faults").exists():
        if order["item"] == "kills":
            os.kill(os.getpid(), signal.SIGKILL)
        if order["item"] == "hangs":
            threading.Event().wait()
    invoice = json.dumps({"order": order["id"], "cents": 250 * order["quantity"], "by": "python"})
    work.produce("invoices", distlog.Record(invoice.encode(), key=work.key))


with distlog.Client(timeout=240) as client:
    client.group("billing", "orders").run(bill, concurrency=4)
