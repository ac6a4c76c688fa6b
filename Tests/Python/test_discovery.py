"""A new script is run, and one that makes fewer checks than it declares fails."""

import os
import pathlib
import sys
import tempfile

import checks
import discovery
import run
from checks import equal, true

check = checks.Checks()
TWO_CHECKS = "@check\ndef one(): pass\n@check\ndef two(): pass\n"


def found(folder, text):
    script = pathlib.Path(folder) / "ProcessTests/logs/new.py"
    script.parent.mkdir(parents=True, exist_ok=True)
    script.write_text(text)
    return discovery.all_runs(pathlib.Path(folder))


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
def only_a_script_that_completes_all_its_checks_passes(folder):
    faults = found(folder, TWO_CHECKS)[0].faults
    equal(faults(0, "ok one\nwords\nok two\n", False), [])
    equal(faults(0, "ok one\n", False), ["not ok: two"])
    equal(faults(0, "ok one\nFAIL two: broken\n", False), ["two: broken", "not ok: two"])
    equal(faults(3, "ok one\nok two\n", False), ["exit code 3"])
    equal(faults(0, "NOT TRIED: no mounts\n", True), [])
    equal(faults(0, "NOT TRIED: no mounts\n", False), ["NOT TRIED: no mounts"])
    true(found(folder, "__main__")[0].faults(0, "", True), "a script without checks passes")


@check
def a_script_that_hangs_is_ended(_):
    code, output, _ = run.execute([sys.executable, "-c", "import signal; signal.pause()"], limit=0.2)
    true(code != 0 and "FAIL it did not end" in output, output)


if __name__ == "__main__":
    sys.exit(check.run_apart(tempfile.TemporaryDirectory))
