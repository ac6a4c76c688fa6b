"""Turns orders into invoices. Start any number of these: each invoice is written once, in its customer's order."""

import json
import os
import pathlib
import signal
import time

import distlog

FAULTS = pathlib.Path(os.environ.get("FAULTS", "."))


def price(item: str) -> int:
    """Stands for a query of a database. Files in the folder FAULTS cause its faults."""
    if (FAULTS / "database-down").exists():
        raise ConnectionError("the database is down")
    if (FAULTS / f"{item}-locked").exists():
        time.sleep(86_400)
    time.sleep(0.02)
    return 250


def bill(work: distlog.Work) -> None:
    try:
        order = json.loads(work.value)
    except ValueError as error:
        raise distlog.NeverRetry(f"the order is malformed: {error}") from error
    if order["item"] == "poison":  # stands for a crash in a native library, or for running out of memory
        os.kill(os.getpid(), signal.SIGKILL)
    invoice = {"order": order["id"], "cents": order["quantity"] * price(order["item"])}
    work.produce("invoices", distlog.Record(json.dumps(invoice).encode(), key=work.key))


with distlog.Client(timeout=120) as client:
    member = client.group("billing", "orders", dead_letter_log="failed-orders", session=2)
    signal.signal(signal.SIGTERM, lambda *_: member.stop(timeout=20))
    member.run(bill, concurrency=4)
