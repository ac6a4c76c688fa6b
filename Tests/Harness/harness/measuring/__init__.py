"""What the benchmarks share."""

from harness import REPOSITORY

NATIVE = REPOSITORY / "Benchmarks/native"
