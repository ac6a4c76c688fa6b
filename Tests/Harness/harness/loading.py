"""Makes Python code importable that a test has generated, installed or unpacked while it runs."""

import pathlib
import sys


def prefer(folder: pathlib.Path) -> None:
    """Its packages hide the installed ones."""
    sys.path.insert(0, str(folder))


def add(*folders: pathlib.Path) -> None:
    """The installed packages hide theirs."""
    sys.path.extend(str(folder) for folder in folders)
