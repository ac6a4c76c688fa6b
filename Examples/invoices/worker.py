"""Turns orders into invoices. Start any number of these: each invoice is written once, in its customer's order."""

import json
import os
import signal
import time

import distlog


def bill(work: distlog.Work) -> None:
    order = json.loads(work.value)  # raises for a malformed order
    if order["item"] == "poison":  # stands for a crash in a native library, or for running out of memory
        os.kill(os.getpid(), signal.SIGKILL)
    time.sleep(0.02)  # stands for looking up the price
    invoice = {"order": order["id"], "cents": order["quantity"] * 250}
    work.produce("invoices", distlog.Record(json.dumps(invoice).encode(), key=work.key))


with distlog.Client(timeout=120) as client:
    member = client.group("billing", "orders", dead_letter_log="failed-orders", session=2)
    signal.signal(signal.SIGTERM, lambda *_: member.stop())
    member.run(bill, concurrency=4)
