"""Clients of the Python library for tests of transactions."""

import re

import distlog
from harness.checks import true


def has(text, pattern):
    true(re.search(pattern, text), f"{pattern!r} is not in {text!r}")


def connect(cluster, **options):
    return distlog.Client(cluster.addresses(), ca=cluster.root.ca, cert=cluster.root.certificate, key=cluster.root.key, **options)
