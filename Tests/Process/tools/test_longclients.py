"""Tests `longclients.Reading`: it must find each kind of fault, and accept correct records."""

# test:

import array
import sys
import types

from harness import checks
from harness.clients.longclients import Reading

check = checks.Checks()


def faults(records, key=None, offsets=(), producer_key=None):
    """The faults after reading (offset, producer, sequence), if producer a has acknowledged records at `offsets`."""
    reading = Reading("reader", key)
    for record in records:
        reading.take(*record)
    return reading.judge([types.SimpleNamespace(name="a", key=producer_key, offsets=array.array("Q", offsets))])


def expect_fault(word, *arguments, **options):
    found = faults(*arguments, **options)
    checks.true(any(word in fault for fault in found), f"{word!r} not found in {found}")


@check
def correctly_read_records_pass():
    checks.equal(faults([(0, "a", 0), (1, "b", 0), (2, "a", 1)], offsets=[0]), [], "one not acknowledged")
    checks.equal(faults([(4, "a", 0), (9, "a", 1)], key="k", producer_key="k", offsets=[4, 9]), [], "of a key")
    checks.equal(faults([], key="k", offsets=[7]), [], "a record without the key")


@check
def a_missing_record_is_found():
    expect_fault("offset 2 came where 1", [(0, "a", 0), (2, "a", 1)])
    expect_fault("record 2 of a", [(0, "a", 0), (1, "a", 2)])
    expect_fault("not where they were acknowledged", [(0, "a", 0)], offsets=[0, 1])


@check
def a_repeated_record_is_found():
    expect_fault("offset 0 came where 1", [(0, "a", 0), (0, "a", 0)])
    expect_fault("record 0 of a", [(0, "a", 0), (1, "a", 0)])


@check
def a_moved_record_is_found():
    expect_fault("not where they were acknowledged", [(0, "b", 0), (1, "a", 0)], offsets=[0])


if __name__ == "__main__":
    sys.exit(check.run())
