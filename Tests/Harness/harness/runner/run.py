"""Builds and runs the tests that discovery.py finds. They wait much of the time, so several run at once, the longest first."""

import argparse
import concurrent.futures
import dataclasses
import math
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time

from harness import REPOSITORY, certpool
from harness.runner import areas, discovery, durations

HANGS_AFTER = 3600  # seconds; scripts have lower limits of their own
PROCESSORS = len(os.sched_getaffinity(0))


@dataclasses.dataclass
class Outcome:
    code: int
    output: str
    errors: str
    seconds: float
    cpu_seconds: float


def execute(command, limit=HANGS_AFTER):
    """The outputs go to files: a child that outlives its script would keep a pipe open."""
    environment = {"DISTLOG_BIN_DIR": str(discovery.QUICK_BUILD), **os.environ, "PYTHONUNBUFFERED": "1"}
    with tempfile.TemporaryFile("w+", errors="replace") as output, tempfile.TemporaryFile("w+", errors="replace") as errors:
        began = time.monotonic()
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=errors, env=environment)
        timer = threading.Timer(limit, os.kill, [process.pid, signal.SIGKILL])
        timer.start()
        _, status, usage = os.wait4(process.pid, 0)
        timer.cancel()
        process.returncode, took = os.waitstatus_to_exitcode(status), time.monotonic() - began
        if took >= limit:
            print(f"\nFAIL it did not end within {limit} s", file=output)
        output.seek(0)
        errors.seek(0)
        return Outcome(process.returncode, output.read(), errors.read(), took, usage.ru_utime + usage.ru_stime)


def in_lanes(runs, lanes, seconds):
    """Yields each run with its outcome. One that is not in `seconds` may be long, and so is among the first."""
    waiting, running = sorted(runs, key=lambda run: -seconds.get(str(run), math.inf)), {}
    with concurrent.futures.ThreadPoolExecutor(lanes) as threads:
        while waiting or running:
            # A flood takes a whole processor. So they run one after the other, from the start.
            is_flooded = any(run.floods for run in running.values())
            ready = sorted((run for run in waiting if not (run.floods and is_flooded)), key=lambda run: not run.floods)
            if ready and len(running) < lanes:
                waiting.remove(ready[0])
                running[threads.submit(execute, ready[0].command)] = ready[0]
                continue
            for job in concurrent.futures.wait(running, return_when=concurrent.futures.FIRST_COMPLETED).done:
                yield running.pop(job), job.result()


def print_list(title, lines):
    if lines:
        print(f"\n{title}:", *lines, sep="\n  ")


def run_all(runs, lanes):
    """Returns the number of runs that failed."""
    began, outcomes, failed, left_out = time.monotonic(), {}, [], []
    logs = discovery.QUICK_BUILD.with_name("test-logs")
    logs.mkdir(parents=True, exist_ok=True)
    for run, outcome in in_lanes(runs, lanes, durations.read(durations.SHARED, durations.LOCAL)):
        outcomes[str(run)] = outcome
        (logs / (re.sub(r"\W+", "-", str(run)) + ".log")).write_text(outcome.output + outcome.errors)
        # A machine without namespaces or mounts cannot run all tests. CI must.
        faults = run.faults(outcome.code, outcome.output, may_skip="CI" not in os.environ, errors=outcome.errors)
        left_out += [f"{run}: {line.strip()}" for line in discovery.NOT_TRIED.findall(outcome.output)]
        print(f"[{len(outcomes)}/{len(runs)}] {'FAILED' if faults else 'passed'} {run} in {outcome.seconds:.0f} s"
              f" ({outcome.cpu_seconds:.0f} s of CPU)", flush=True)
        if faults or "DISTLOG_STRICT" in os.environ:
            for text in outcome.output, outcome.errors:
                print(re.sub(r"^(ok|◇|✔) .*\n", "", text, flags=re.M)[-6000:], flush=True)
        if faults:
            # A cause stands at the start or at the end of its line.
            failed.append(f"{run}: " + re.sub(r"^(.{450}).+(.{450})$", r"\1 … \2", "; ".join(faults)))
        else:
            durations.write(durations.LOCAL, durations.read(durations.LOCAL) | {str(run): outcome.seconds})
    slowest = sorted(outcomes, key=lambda name: -outcomes[name].seconds)[:10]
    print_list("The slowest", [f"{outcomes[name].seconds:4.0f} s  {name}" for name in slowest if len(runs) > 1])
    print_list("Left out, because this user or machine cannot run it", left_out)
    print_list("Failed", failed)
    print(f"\n{len(runs) - len(failed)} passed and {len(failed)} failed in {time.monotonic() - began:.0f} s."
          " The output is in .build/test-logs.")
    return len(failed)


def build(runs):
    """Builds what these runs need, and nothing else. Returns the exit code."""
    tests = sorted({run.folder for run in runs if run.is_swift})
    if not tests and "DISTLOG_BIN_DIR" in os.environ:
        return 0
    script = REPOSITORY / "scripts/build/quick.sh"
    programs = ["distlogd", "distlog-client"]
    scripts = [run for run in runs if not run.is_swift]
    programs += [name for name in ("distlog-bench", "scripted-worker") if any(run.mentions(f'"{name}"') for run in scripts)]
    return subprocess.call([script, *programs, *tests, *(["--build-tests"] if tests else [])])


def select(tier, area, pattern):
    if area and area not in areas.AREAS:
        sys.exit(f"there is no area {area!r}; the areas are {', '.join(areas.AREAS)}")
    try:
        wanted = re.compile(re.sub(r"^(\./)?(Tests/(Process/(Swift/)?|Unit/\w+/)|Benchmarks/)(?=.)", "", pattern), re.IGNORECASE)
    except re.error as error:
        sys.exit(f"{pattern!r} is no regular expression ({error}); a part of a name is enough, as in ONLY=kafka")
    runs = [run for run in discovery.all_runs([tier] if tier else ["test", "ci"])
            if wanted.search(str(run)) and (not area or areas.contains(area, run.folder))]
    if not runs:
        sys.exit(f"no test{f' of {area}' if area else ''} matches {pattern!r}; the runner's --list shows all")
    return runs


def main():
    parser = argparse.ArgumentParser(prog="python -m harness.runner", description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", help="only runs whose path and arguments match this expression")
    parser.add_argument("--area", help=", ".join(areas.AREAS))
    parser.add_argument("--tier", choices=discovery.TIERS, help="default: test and ci; those of bench run one at a time")
    parser.add_argument("--lanes", type=int, default=min(2 * PROCESSORS, 16), help="number of runs at a time")
    parser.add_argument("--build", action="store_true", help="first build what the runs need")
    parser.add_argument("--list", action="store_true", help="print the runs and exit")
    parser.add_argument("--record", action="store_true", help="copy this machine's durations to durations.txt and exit")
    options = parser.parse_args()
    if options.record:
        names = {str(run) for run in discovery.all_runs(discovery.TIERS)}
        known = durations.read(durations.SHARED, durations.LOCAL)
        return durations.write(durations.SHARED, {name: known[name] for name in names & known.keys()})
    if options.tier == "bench":
        options.lanes, os.environ["DISTLOG_STRICT"] = 1, "1"
    elif options.tier != "long":
        os.environ["DISTLOG_BRIEF"] = "1"
    runs = select(options.tier, options.area, options.pattern)
    if options.list:
        return print(*runs, sep="\n")
    # A background job of a shell ignores SIGINT, and the programs under test would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    certpool.folder()
    return 1 if options.build and build(runs) or run_all(runs, options.lanes) else 0
