"""Both ends of the library's bound on Celery, whose private members it uses.

The other scripts for Celery run on the newest version. This one installs the oldest, and runs their checks that depend on it.

    celery_versions.py [--all]
"""

# more:
# long: --all

import argparse
import os
import pathlib
import re
import subprocess
import sys
import tempfile

import celery

from harness import checks
from harness.checks import equal
from harness.clients import pythonprograms

OLDEST_KOMBU = "5.3.4"  # that the oldest Celery takes
SCRIPTS = {
    "celery_transport.py": ["threads_and_gevent_take_tasks_only_for_free_places",
                            "celery_decides_what_is_acknowledged_and_retries_wait_in_the_queue",
                            "a_send_that_celery_repeats_adds_one_task", "several_urls_name_one_cluster"],
    "celery_control.py": ["workers_answer_commands_send_events_and_results_and_get_broadcasts",
                          "a_task_that_is_revoked_while_no_worker_runs_never_begins",
                          "settings_and_reports_show_no_password_of_a_result_backend"],
    "celery_results.py": ["a_user_who_may_read_write_and_work_gets_results_groups_and_chords"],
    "celery_leases.py": ["a_job_that_is_lost_before_a_blocked_worker_has_seen_it_runs_once"]}
check = checks.Checks()


def bound():
    """The first version that the extra takes, and the first that it refuses."""
    return re.search(r'"celery>=([\d.]+),<([\d.]+)"', (pythonprograms.LIBRARY / "pyproject.toml").read_text()).groups()


@check
def the_other_scripts_run_on_the_newest_celery(_runs_all):
    equal(f"{celery.VERSION.major}.{celery.VERSION.minor + 1}", bound()[1], "the version after the installed one")


@check
def checks_pass_on_the_oldest_celery(runs_all):
    version = f"{bound()[0]}.0"
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--root-user-action",
                        "ignore", "--target", folder, f"celery=={version}", f"kombu=={OLDEST_KOMBU}"], check=True)
        variables = os.environ | {"PYTHONPATH": folder}
        found = subprocess.check_output([sys.executable, "-m", "celery", "--version"], env=variables, text=True)
        equal(found.split()[0], version, "the version")
        for script, names in SCRIPTS.items():
            done = subprocess.run([sys.executable, pathlib.Path(__file__).with_name(script), *(() if runs_all else names)],
                                  env=variables, stdout=subprocess.PIPE, text=True, check=False)
            print(done.stdout, end="", flush=True)
            missing = [name for name in names if f"ok {name}\n" not in done.stdout]
            equal((done.returncode, missing), (0, []), f"the exit code of {script}, and the checks that have not passed")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--all", action="store_true", help="all checks of the other scripts")
    return check.run(parser.parse_args().all)


if __name__ == "__main__":
    sys.exit(main())
