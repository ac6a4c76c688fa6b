"""A check is repeated only if it has missed its precondition."""

import contextlib
import os
import subprocess
import sys
import unittest.mock

import checks
from checks import equal

check = checks.Checks()


def factors_of_a_check_that_fails_once(context):
    factors = []

    @checks.stretching
    def fails_once(factor):
        factors.append(factor)
        with context():
            equal(factor, 4)
    with contextlib.suppress(AssertionError):
        fails_once()
    return factors


@check
def an_intermittent_fault_is_repeated_only_after_its_lifetime():
    with unittest.mock.patch("time.monotonic", return_value=0):
        equal(factors_of_a_check_that_fails_once(contextlib.nullcontext), [1])
        equal(factors_of_a_check_that_fails_once(lambda: checks.lifetime(1)), [1])
        equal(factors_of_a_check_that_fails_once(lambda: checks.lifetime(0)), [1, 4])


@check
def a_failure_after_a_stall_is_too_slow():
    with contextlib.suppress(checks.TooSlow), checks.no_stall(0.3):
        subprocess.run(["sh", "-c", 'kill -STOP "$0"; sleep 0.5; kill -CONT "$0"', str(os.getpid())], check=True)
        raise AssertionError("the stall was not noticed")


if __name__ == "__main__":
    sys.exit(check.run())
