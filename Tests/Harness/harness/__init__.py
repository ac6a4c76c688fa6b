"""What the tests and benchmarks share. scripts/python-env.sh installs this package in .tools/venv."""

import pathlib

REPOSITORY = pathlib.Path(__file__).resolve().parents[3]
SUPPORT = REPOSITORY / "Tests/Support"
