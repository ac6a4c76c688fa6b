"""Runs the test scripts that discovery.py finds. They wait most of the time, so several lanes take them from one queue."""

import argparse
import concurrent.futures
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import threading
import time

import discovery

HANGS_AFTER = 3600  # seconds; scripts have lower limits of their own


def execute(command, limit=HANGS_AFTER):
    """Returns the exit code and both outputs. Those go to files: a child that outlives its script would keep a pipe open."""
    environment = {"DISTLOG_BIN_DIR": str(discovery.TESTS.parent / ".build/debug"), **os.environ,
                   "PYTHONDONTWRITEBYTECODE": "1", "PYTHONUNBUFFERED": "1"}
    with tempfile.TemporaryFile("w+", errors="replace") as output, tempfile.TemporaryFile("w+", errors="replace") as errors:
        try:
            code = subprocess.call(
                command, stdin=subprocess.DEVNULL, stdout=output, stderr=errors, env=environment, timeout=limit)
        except subprocess.TimeoutExpired:
            code = -signal.SIGKILL
            print(f"\nFAIL it did not end within {limit} s", file=output)
        output.seek(0)
        errors.seek(0)
        return code, output.read(), errors.read()


def run_scripts(runs, stopped):
    """Runs one after the other. Returns the number of those that failed."""
    failed = 0
    for run in runs:
        if stopped.is_set():
            break
        began = time.monotonic()
        code, output, errors = execute([sys.executable, run.script, *run.arguments])
        # A machine without namespaces or mounts cannot run all tests. CI must.
        faults = run.faults(code, output, may_skip="CI" not in os.environ)
        lines = [f"{'FAILED' if faults else 'passed'} {run} in {time.monotonic() - began:.0f} s {'; '.join(faults)}".strip()]
        lines += [f"  {line}" for line in output.splitlines() if not line.startswith("ok ")]
        print("\n".join(lines + ([errors[-6000:]] if faults else [])) + "\n", end="", flush=True)
        failed += bool(faults)
    return failed


def run_command(command):
    code, output, errors = execute(shlex.split(command))
    print(output + errors + (f"FAILED {command}: exit code {code}\n" if code else ""), end="", flush=True)
    return int(code != 0)


def queue(runs):
    """Lists of runs, the long ones first, so that all lanes end together. A script's size stands for its duration."""
    # Floods take a whole processor, so they share one lane.
    floods = [run for run in runs if run.script.parent.name == "AttackTests"]
    others = sorted((run for run in runs if run not in floods), key=lambda run: -run.script.stat().st_size)
    return [floods] + [[run] for run in others]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", help="only runs whose path and arguments match this expression")
    parser.add_argument("--lanes", type=int, default=4)
    parser.add_argument("--first", metavar="COMMAND", help="a command with which one lane begins")
    parser.add_argument("--list", action="store_true", help="print the runs and exit")
    parser.add_argument("--bench", action="store_true", help="run the `# bench:` lines, one at a time")
    parser.add_argument("--long", action="store_true", help="run the `# long:` lines")
    options = parser.parse_args()
    if options.bench:
        options.lanes, os.environ["DISTLOG_STRICT"] = 1, "1"
    found = discovery.all_runs(kind="bench" if options.bench else "long" if options.long else "test")
    runs = [run for run in found if re.search(options.pattern, str(run))]
    if not runs:
        parser.error(f"no test matches {options.pattern!r}")
    if options.list:
        return print(*runs, sep="\n")
    # A background job of a shell ignores SIGINT, and the programs under test would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    stopped = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(options.lanes) as lanes:
        jobs = [lanes.submit(run_command, options.first)] if options.first else []
        jobs += [lanes.submit(run_scripts, some, stopped) for some in queue(runs)]
        try:
            failed = sum(job.result() for job in jobs)
        finally:
            stopped.set()
    print(f"{len(runs) + bool(options.first)} runs, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
