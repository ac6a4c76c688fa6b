"""Runs distlog-sim, which has to be an optimized build with mutants.

    simulations.py CHECK [OPTION...]     the options go to distlog-sim

Each run takes one core, and at most about a minute. The seeds are fixed, so a run fails only after a change to the code.
"""
# ci: the_default_seeds_meet_every_profile_and_feature --seconds 15
# ci: the_check_for_mutants_finds_those_of_the_simulator
# ci: each_mutant_is_detected --part 1 --parts 3
# ci: each_mutant_is_detected --part 2 --parts 3
# ci: each_mutant_is_detected --part 3 --parts 3
# ci: no_run_violates_a_rule --seconds 20 --seed 101 --seeds 30
# more: no_run_violates_a_rule --seconds 20 --seed 131 --seeds 30
# more: no_run_violates_a_rule --seconds 20 --seed 161 --seeds 30
# more: no_run_violates_a_rule --seconds 20 --seed 191 --seeds 30
# more: no_run_violates_a_rule --seconds 20 --seed 221 --seeds 30
# more: no_run_violates_a_rule --seconds 20 --seed 251 --seeds 30
# more: no_run_violates_a_rule --seconds 60 --seed 281 --seeds 10
# more: no_run_violates_a_rule --seconds 10 --seeds 20 --profile prefix
# long: no_run_violates_a_rule --seconds 20 --seed 1001 --seeds 45
# long: no_run_violates_a_rule --seconds 20 --seed 1046 --seeds 45
# long: no_run_violates_a_rule --seconds 20 --seed 1091 --seeds 45
# long: no_run_violates_a_rule --seconds 20 --seed 1136 --seeds 45
# long: no_run_violates_a_rule --seconds 20 --seed 1181 --seeds 45
# long: no_run_violates_a_rule --seconds 20 --seed 1226 --seeds 45
# long: no_run_violates_a_rule --seconds 20 --seed 1271 --seeds 45
# long: no_run_violates_a_rule --seconds 20 --seed 1316 --seeds 45
# long: no_run_violates_a_rule --seconds 20 --seed 1361 --seeds 45
# long: no_run_violates_a_rule --seconds 20 --seed 1406 --seeds 45
# long: no_run_violates_a_rule --seconds 20 --seed 1451 --seeds 45
# long: no_run_violates_a_rule --seconds 20 --seed 1496 --seeds 45
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile space
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile groups
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile producers
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile topics
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile compaction
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile transactions
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile bucket
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile prefix
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile slow
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile sick
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile queues
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile drain
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile skew
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile guards
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile holds
# long: no_run_violates_a_rule --seconds 20 --seed 2001 --seeds 30 --profile history

import pathlib
import subprocess
import sys

from harness import REPOSITORY, checks, servers

SEEDS = pathlib.Path(__file__).with_name("mutant-seeds.txt")
check = checks.Checks()


def simulate(*options: str) -> str:
    """Returns what distlog-sim has printed. A failed run is not shrunk, since that takes some hundred runs."""
    command = [servers.program("distlog-sim"), "--jobs", "1", "--no-shrink", *options]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    print(done.stdout, flush=True)
    faults = [line for line in done.stdout.splitlines() if "BREACH" in line or "NOT FOUND" in line]
    checks.true(done.returncode == 0, "; ".join(faults or done.stdout.splitlines()[-2:]) or f"exit code {done.returncode}")
    return done.stdout


@check
def the_default_seeds_meet_every_profile_and_feature(options: list[str]) -> None:
    output = simulate("--cover", "--seeds", "100", *options)
    checks.true("every profile and feature was met" in output, "the counts are missing")


@check
def no_run_violates_a_rule(options: list[str]) -> None:
    checks.true(" runs, 0 with a breach, 0 with too few" in simulate(*options), "the summary is missing")


@check
def each_mutant_is_detected(options: list[str]) -> None:
    output = simulate("--mutants", "--mutant-seeds", str(SEEDS), "--seeds", "150", *options)
    checks.true(" mutants detected" in output and "\n0 of " not in output, "no mutant has run")


@check
def the_check_for_mutants_finds_those_of_the_simulator(_options: list[str]) -> None:
    command = [REPOSITORY / "scripts/check/no-mutants.sh", servers.program("distlog-sim")]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    checks.true(done.returncode == 1 and "contains mutants" in done.stderr, f"no-mutants.sh misses them: {done}")


if __name__ == "__main__":
    sys.exit(check.run(sys.argv[2:], only=sys.argv[1:2]))
