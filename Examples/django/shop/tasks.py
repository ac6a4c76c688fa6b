"""The shop's task, and the code that enqueues it."""

from django.db import transaction
from django.tasks import task

from .models import Order


@task
def send_receipt(order_id: int) -> None:
    """A task runs again if its worker is killed, so a repetition must do no harm."""
    print(f"receipt for order {order_id}\n", end="", flush=True)
    Order.objects.filter(id=order_id).update(has_receipt=True)


@transaction.atomic
def place_order() -> None:
    order: Order = Order.objects.create()
    send_receipt.enqueue(order.id)  # at the commit, so the worker finds the order
