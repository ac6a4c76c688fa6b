"""Runs a test script whose event loops are all of one kind, also in the programs of `pythonprograms`.

    python -m harness.clients.eventloops KIND SCRIPT [ARGUMENT ...]

KIND is `uvloop`, or `eager` for asyncio's loop with eager tasks, which Python 3.12 and later have.
"""

import ctypes
import os
import runpy
import sys

from harness.clients import pythonprograms

KINDS: dict[str, str] = {"uvloop": """
from uvloop import new_event_loop
new_event_loop().close()  # the first loop opens two files for the whole process
""", "eager": """
def new_event_loop():
    loop = asyncio.SelectorEventLoop()
    loop.set_task_factory(asyncio.eager_task_factory)
    return loop
"""}

if __name__ == "__main__":
    if not hasattr(os, "memfd_create"):  # the harness needs it, and conda-forge builds for a C library without it
        os.memfd_create = lambda name: ctypes.CDLL(None).memfd_create(name.encode(), 1)  # MFD_CLOEXEC
    choice: str = (f"import asyncio\n{KINDS[sys.argv[1]]}\n"
                   "asyncio.new_event_loop = asyncio.events.new_event_loop = new_event_loop\n")
    exec(choice, {})
    pythonprograms._PRELUDE += choice
    del sys.argv[:2]
    runpy.run_path(sys.argv[0], run_name="__main__")
