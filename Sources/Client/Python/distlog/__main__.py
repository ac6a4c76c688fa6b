"""`python -m distlog`."""

import sys

from .queues.command import main

if __name__ == "__main__":
    sys.exit(main())
