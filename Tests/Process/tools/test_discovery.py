"""A new script is run, and one that makes fewer checks than it declares fails."""

# test:

import os
import pathlib
import sys
import tempfile

from harness import checks
from harness.checks import equal, true
from harness.runner import areas, discovery, durations, lanes, run

check = checks.Checks()
TWO_CHECKS = "@check\ndef one(): pass\n@check\ndef two(): pass\n"


def found(folder, text, tiers=("test", "ci")):
    script = pathlib.Path(folder) / "Tests/Process/logs/new.py"
    script.parent.mkdir(parents=True, exist_ok=True)
    script.write_text(text)
    return discovery.all_runs(tiers, pathlib.Path(folder))


@check
def a_new_script_is_found_with_its_checks_and_arguments(folder):
    os.environ["SOME_ROUNDS"] = "9"
    for text, expected in [
        (TWO_CHECKS, [([], ["one", "two"])]),
        ("# test: -a ${SOME_ROUNDS:-1} => x, y z\n# test: ${NO_ROUNDS:-2} => x\n__main__",
         [(["-a", "9"], ["x", "y z"]), (["2"], ["x"])]),
        ("# no test: a tool\n" + TWO_CHECKS, []),
        ("def shared(): pass", []),
    ]:
        equal([(one.arguments, one.expected) for one in found(folder, text)], expected)


@check
def tests_are_found_at_any_depth(folder):
    for name in "Process/top.py", "Process/logs/deep/low.py", "Unit/FlatTests/A.swift", "Unit/Core/DeepTests/A.swift":
        path = pathlib.Path(folder, "Tests", name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(TWO_CHECKS)
    equal({str(one) for one in discovery.all_runs(["test", "ci"], pathlib.Path(folder))},
          {"Process/top.py", "deep/low.py", "FlatTests", "DeepTests"})


@check
def only_a_script_that_completes_all_its_checks_passes(folder):
    faults = found(folder, TWO_CHECKS)[0].faults
    equal(faults(0, "ok one\nwords\nok two\n", False), [])
    equal(faults(0, "ok one\n", False), ["not ok: two"])
    equal(faults(0, "ok one\nFAIL two: broken\n", False), ["two: broken", "not ok: two"])
    equal(faults(1, "ok one\nTraceback\nAssertionError: why\n", False), ["AssertionError: why", "not ok: two", "exit code 1"])
    equal(faults(1, "ok one\nok two\n", False, "Traceback\ngrpc._channel._InactiveRpcError: <RPC:\n\tdetails = why\n>\n"),
          ["grpc._channel._InactiveRpcError: <RPC: details = why", "exit code 1"])
    equal(faults(3, "ok one\nok two\n", False), ["exit code 3"])
    equal(faults(0, "NOT TRIED: no mounts\n", True), [])
    equal(faults(0, "NOT TRIED: no mounts\n", False), ["NOT TRIED: no mounts"])
    true(found(folder, "__main__")[0].faults(0, "", True), "a script without checks passes")


@check
def a_script_that_hangs_is_ended(_):
    outcome = run.execute([sys.executable, "-c", "import signal; signal.pause()"], limit=0.2)
    true(outcome.code != 0 and "FAIL it did not end" in outcome.output, outcome)


@check
def a_script_without_a_tier_runs_in_ci(folder):
    for comments, expected in [("", ["ci"]), ("# test:\n", ["test"]), ("# more:\n", ["more"]),
                               ("# long: -a\n# bench:\n", ["ci", "long", "bench"])]:
        equal([tier for tier in discovery.TIERS if found(folder, comments + TWO_CHECKS, [tier])], expected, comments)


@check
def every_test_is_in_an_area_and_make_test_has_a_script_of_each(_):
    folders = {one.folder for one in discovery.all_runs(discovery.TIERS)}
    equal([folder for folder in folders if not any(areas.contains(area, folder) for area in areas.AREAS)], [], "in no area")
    equal(areas.SLOW_TARGETS.union(*areas.AREAS.values()) - folders, set(), "without tests")
    quick = {one.folder for one in discovery.all_runs(["test"]) if not one.is_swift}
    equal([area for area in areas.AREAS if not any(areas.contains(area, folder) for folder in quick)], ["simulator"],
          "not in `make test`")


@check
def a_script_that_is_brief_in_ci_has_a_long_run(_):
    brief = {one.script for one in discovery.all_runs(["test", "ci", "more"])
             if not one.is_swift and one.folder != "tools" and one.mentions("checks.scaled(")}
    equal(brief - {one.script for one in discovery.all_runs(["long"])}, set())


@check
def a_program_that_only_a_helper_starts_is_seen(folder):
    name = 'distlog-bench'  # in double quotes, the runner would build it for this script
    for line, expected in [("from harness.measuring import (\n    figures, grouploads,\n)", True),
                           ("from harness.measuring.grouploads import launch", True),
                           ("import harness.measuring.grouploads", True), ("from harness import checks", False)]:
        discovery.helpers_of.cache_clear()
        equal(found(folder, f"{line}\n{TWO_CHECKS}")[0].mentions(f'"{name}"'), expected, line)


@check
def tests_are_selected_by_path_or_in_any_case(_):
    for pattern, name in ("Tests/Process/kafka/kafka_values.py", "kafka/kafka_values.py"), ("kafkawire", "KafkaWireTests"):
        equal([str(one) for one in run.select(["test", "ci"], "kafka", pattern)], [name])


@check
def a_swift_target_that_was_not_built_fails(_):
    faults = discovery.SwiftRun(pathlib.Path("NewTests")).faults
    equal(faults(0, "✔ Test run with 10 tests in 2 suites passed after 1 second.", False), [])
    equal(faults(0, "✔ Test run with 0 tests in 0 suites passed after 1 second.", False), ["no test has run"])
    equal(faults(1, "✔ a\n✘ b recorded an issue", False), ["✘ b recorded an issue", "exit code 1"])


@check
def new_runs_start_first_and_then_the_longest(folder):
    runs = found(folder, "# test: short\n# test: long\n# test: new\n'__main__'")
    durations.write(path := pathlib.Path(folder) / "durations", {"logs/new.py short": 9, "logs/new.py long": 10})
    equal([one.arguments[0] for one, _ in run.in_lanes(runs, lanes.Lanes(1, 1), durations.read(path))],
          ["new", "long", "short"])


@check
def further_lanes_open_one_by_one_while_processors_are_idle(_):
    machine = {"now": 0, "idle": 0}
    some = lanes.Lanes(2, 4, lambda: machine["now"], lambda: machine["idle"])
    for passed, idle, running, admits in [(0, 0, 1, True), (0, 0, 2, False), (1, 0.1, 2, False), (1, 1, 2, True),
                                          (0.1, 0.2, 3, False), (1, 1, 3, True), (1, 2, 4, False), (1, 0, 1, True)]:
        machine.update(now=machine["now"] + passed, idle=machine["idle"] + idle)
        equal(some.admits(running), admits, f"after {passed} s, {idle} s of them idle, with {running} runs, the answer")


@check
def only_swift_targets_that_start_the_programs_wait_for_their_build(_):
    programs = {str(one): one.programs for one in discovery.all_runs(["test", "ci"]) if one.is_swift}
    equal({name: some for name, some in programs.items() if some},
          {"SimulationTests": ["distlog-sim"],
           **dict.fromkeys(["DistlogClientTests", "InteropTests", "ProcessTests"], ["distlogd", "distlog-client"])})


if __name__ == "__main__":
    sys.exit(check.run_apart(tempfile.TemporaryDirectory))
