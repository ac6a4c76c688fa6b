"""Groups for members of the Python library."""

from harness.checks import equal
from harness.clients.pythonlibrary import values

LONG = 120  # seconds


class Panic(BaseException):
    """As extensions in Rust raise it."""


def prepare(client, name, records, **options):
    """A log and a group of this name, and the log for `copy`."""
    client.create_log(name)
    client.create_log(f"out-{name}")
    client.produce(*records, log=name)
    client.create_group(name, name, **{"slots": 1, "retry": 0.01, "session": 3600, **options})


def copy(work):
    work.produce(f"out-{work.log}", work)


def state(client, name):
    """Outputs, position and failed attempts of a group of one slot that has no member left."""
    group = client.describe_group(name)
    equal(group.members, [], "members")
    return "".join(values(client, f"out-{name}")), group.slots[0].position, group.slots[0].attempts
