"""Finds, builds and runs the tests: `python -m harness.runner --help`."""
