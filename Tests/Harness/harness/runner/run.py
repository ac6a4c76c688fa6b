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
from harness.runner import areas, builds, discovery, durations
from harness.runner.lanes import LOOK_SECONDS, Lanes

HANGS_AFTER = 3600  # seconds; scripts have lower limits of their own
LOGS = REPOSITORY / ".build/test-logs"


@dataclasses.dataclass
class Outcome:
    code: int
    output: str
    errors: str
    seconds: float
    cpu_seconds: float


def execute(command, limit=HANGS_AFTER):
    """The outputs go to files: a child that outlives its script would keep a pipe open."""
    environment = {**os.environ, "PYTHONUNBUFFERED": "1"}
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


def in_lanes(runs, lanes, seconds, build=builds.QUICK):
    """Yields each run with its outcome. One that is not in `seconds` may be long, and so is among the first."""
    waiting, running = sorted(runs, key=lambda run: -seconds.get(str(run), math.inf)), {}
    with concurrent.futures.ThreadPoolExecutor(lanes.most) as threads:
        while waiting or running:
            # A flood takes a whole processor. So they run one after the other, from the start.
            is_flooded = any(run.floods for run in running.values())
            ready = sorted((run for run in waiting if not (run.floods and is_flooded)), key=lambda run: not run.floods)
            if ready and lanes.admits(len(running)):
                waiting.remove(ready[0])
                running[threads.submit(execute, ready[0].command(build.folder))] = ready[0]
                continue
            for job in concurrent.futures.wait(running, LOOK_SECONDS, concurrent.futures.FIRST_COMPLETED).done:
                yield running.pop(job), job.result()


def print_list(title, lines):
    if lines:
        print(f"\n{title}:", *lines, sep="\n  ")


def is_simulated(run: discovery.Run | discovery.SwiftRun) -> bool:
    return areas.contains("simulator", run.folder)


def print_costs(runs: list[discovery.Run | discovery.SwiftRun], outcomes: dict[str, Outcome]) -> None:
    slowest = sorted(outcomes, key=lambda name: -outcomes[name].seconds)[:10]
    print_list("The slowest", [f"{outcomes[name].seconds:4.0f} s  {name}" for name in slowest])
    kinds: dict[str, list[Outcome]] = {}
    for run in runs:
        kind = "the simulator" if is_simulated(run) else "Swift tests" if run.is_swift else "scripts"
        kinds.setdefault(kind, []).append(outcomes[str(run)])
    print_list("CPU time", [f"{sum(each.cpu_seconds for each in some):4.0f} s  {kind}, {len(some)} of the runs"
                            for kind, some in kinds.items()])


def run_all(runs, lanes, build):
    """Returns the number of runs that failed."""
    began, outcomes, failed, left_out = time.monotonic(), {}, [], []
    LOGS.mkdir(parents=True, exist_ok=True)
    for run, outcome in in_lanes(runs, lanes, durations.read(durations.SHARED, durations.LOCAL), build):
        outcomes[str(run)] = outcome
        (LOGS / (re.sub(r"\W+", "-", str(run)) + ".log")).write_text(outcome.output + outcome.errors)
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
    if len(runs) > 1:
        print_costs(runs, outcomes)
    print_list("Left out, because this user or machine cannot run it", left_out)
    print_list("Failed", failed)
    print(f"\nThe tests took {time.monotonic() - began:.0f} s. Their output is in .build/test-logs.")
    print(f"{len(runs) - len(failed)} passed, {len(failed)} failed")
    return len(failed)


def select(tiers, area, pattern):
    if unknown := set(tiers).difference(discovery.TIERS):
        sys.exit(f"there is no tier {min(unknown)!r}; the tiers are {', '.join(discovery.TIERS)}")
    if area and area not in areas.AREAS:
        sys.exit(f"there is no area {area!r}; the areas are {', '.join(areas.AREAS)}")
    try:
        wanted = re.compile(re.sub(r"^(\./)?(Tests/(Process/(Swift/)?|Unit/\w+/)|Benchmarks/)(?=.)", "", pattern), re.IGNORECASE)
    except re.error as error:
        sys.exit(f"{pattern!r} is no regular expression ({error}); a part of a name is enough, as in ONLY=kafka")
    runs = [run for run in discovery.all_runs(tiers)
            if wanted.search(str(run)) and (not area or areas.contains(area, run.folder))]
    if not runs:
        sys.exit(f"no test{f' of {area}' if area else ''} matches {pattern!r}; the runner's --list shows all")
    return runs


def main():
    parser = argparse.ArgumentParser(prog="python -m harness.runner", description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", help="only runs whose path and arguments match this expression")
    parser.add_argument("--area", help=", ".join(areas.AREAS))
    parser.add_argument("--tier", default="test,ci,more", help=f"some of {','.join(discovery.TIERS)}; default: %(default)s")
    parser.add_argument("--lanes", type=int, help="number of runs at a time; default: as many as keep the processors busy")
    parser.add_argument("--optimized", action="store_true", help="use CI's build in place of the quick one")
    parser.add_argument("--build", action="store_true", help="first build what the runs need")
    parser.add_argument("--list", action="store_true", help="print the runs and exit")
    parser.add_argument("--record", action="store_true", help="copy this machine's durations to durations.txt and exit")
    options = parser.parse_args()
    if options.record:
        names = {str(run) for run in discovery.all_runs(discovery.TIERS)}
        known = durations.read(durations.SHARED, durations.LOCAL)
        return durations.write(durations.SHARED, {name: known[name] for name in names & known.keys()})
    tiers = options.tier.split(",")
    if "bench" in tiers:
        options.lanes, os.environ["DISTLOG_STRICT"] = 1, "1"
    elif "long" not in tiers:
        os.environ["DISTLOG_BRIEF"] = "1"
    runs = select(tiers, options.area, options.pattern)
    # Only CI's build has the mutants, and is fast enough for the simulator.
    simulated = [run for run in runs if is_simulated(run)]
    build = builds.OPTIMIZED if options.optimized or simulated == runs else builds.QUICK
    if simulated == runs:
        os.environ.pop("DISTLOG_BIN_DIR", None)
        options.build = True
    elif simulated and (build is builds.QUICK or "DISTLOG_BIN_DIR" in os.environ):
        runs = [run for run in runs if run not in simulated]
        print(f"Left out: the simulator, with {len(simulated)} of the runs. AREA=simulator selects them.", file=sys.stderr)
    if options.list:
        return print(*runs, sep="\n")
    # A background job of a shell ignores SIGINT, and the programs under test would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    certpool.folder()
    if options.build and build.make(runs):
        return 1
    os.environ.setdefault("DISTLOG_BIN_DIR", str(build.folder))
    return 1 if run_all(runs, Lanes(options.lanes, options.lanes) if options.lanes else Lanes(), build) else 0
