import sys

from harness.runner import run

try:
    sys.exit(run.main())
except KeyboardInterrupt:
    sys.exit(130)
