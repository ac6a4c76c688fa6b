"""A crash of a program under test leaves its backtrace in the test's output."""

import os
import resource
import signal
import subprocess
import sys

from harness import checks, servers, testclock
from harness.checks import equal, true

check = checks.Checks()
PROGRAM = """
#include <pthread.h>
#include <stdlib.h>
static void *free_twice(void *unused) { void *block = malloc(100); free(block); free(block); return unused; }
static void *descend(void *above) { char frame[256]; return above == frame ? 0 : descend(frame); }
int main(int count, char **words) {
  pthread_t thread;
  pthread_create(&thread, 0, words[count - 1][0] == 'f' ? free_twice : descend, 0);
  return pthread_join(thread, 0);
}
"""


def crash(*command):
    """A test whose program has neither standard error nor room in a file."""
    testclock.start()
    print(subprocess.call(command, stderr=subprocess.DEVNULL,
                          preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (0, 0))))


@check
def an_abort_and_a_stack_overflow_name_their_function(workspace):
    program = workspace.path / "distlog-faulty"
    subprocess.run([os.environ.get("CC", "cc"), "-w", "-pthread", "-xc", "-", "-o", program], input=PROGRAM.encode(), check=True)
    alone = {name: value for name, value in os.environ.items() if name not in ("TEST_CLOCK", "TEST_CRASHES", "LD_PRELOAD")}
    for function, number in ("free_twice", signal.SIGABRT), ("descend", signal.SIGSEGV):
        test = subprocess.run([sys.executable, __file__, program, function], env=alone, capture_output=True, text=True)
        equal(test.stdout, f"{-number}\n", "the exit code")
        true(f"CRASH of {program.name} with {number.name}\n" in test.stderr and f"\n{function}\n" in test.stderr, test.stderr)


if __name__ == "__main__":
    if sys.argv[1:]:
        sys.exit(crash(*sys.argv[1:]))
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace))
