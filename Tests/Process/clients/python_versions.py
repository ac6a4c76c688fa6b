"""The Python client's quick tests on the oldest and the newest Python, and on other event loops than asyncio's plain one.

    python_versions.py [--all] VERSION LOOP

`make deps-pythons` installs the Pythons. `harness.clients.eventloops` has the kinds of loops.
"""

# more: 3.10 uvloop => a_cancelled_job_cancels_its_task_or_sets_its_threads_flag
# more: 3.14 eager => a_cancelled_job_cancels_its_task_or_sets_its_threads_flag
# long: --all 3.10 uvloop => a_cancelled_job_cancels_its_task_or_sets_its_threads_flag
# long: --all 3.14 uvloop => a_cancelled_job_cancels_its_task_or_sets_its_threads_flag
# long: --all 3.14 eager => a_cancelled_job_cancels_its_task_or_sets_its_threads_flag

import argparse
import os
import subprocess
import sys

from harness import REPOSITORY

# Each script with its arguments without --all. None: it runs only with --all.
SCRIPTS: dict[str, list[str] | None] = {
    "clients/python_client.py": [],
    "clients/python_processes.py": [],
    "clients/python_interrupts.py": ["--stride", "11"],
    "clients/python_http2.py": [],
    "clients/python_outcomes.py": ["event_loops_in_several_threads_share_a_producer", "only_records_that_were_sent_are_in_doubt",
                                   "a_producers_futures_work_with_pythons_functions_for_futures",
                                   "no_future_of_a_written_record_is_cancelled"],
    "clients/python_sends.py": ["the_same_holds_for_asyncio"],
    "groups/python_groups.py": ["members_of_both_kinds_share_logs_and_keep_each_keys_order",
                                "a_cancelled_run_and_a_program_that_ends_hand_over"],
    "queues/python_work.py": ["a_cancelled_job_cancels_its_task_or_sets_its_threads_flag"],
    **dict.fromkeys(("clients/python_certificates.py", "clients/python_pipeline.py", "groups/python_workers.py",
                     "queues/python_queues.py", "queues/worker_contract.py"))}


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--all", action="store_true")
    parser.add_argument("version")
    parser.add_argument("loop")
    arguments = parser.parse_args()
    folder = REPOSITORY / f".tools/python-{arguments.version}"
    if not (folder / "packages").exists():
        print(f"NOT TRIED: there is no Python {arguments.version}; `make deps-pythons` installs it")
        return 0
    sources = os.pathsep.join(str(REPOSITORY / path) for path in ("Tests/Harness", "Sources/Client/Python"))
    variables = os.environ | {"PYTHONPATH": sources}
    runner = [folder / "bin/python3", "-m", "harness.clients.eventloops", arguments.loop]
    runs = {script: [] if arguments.all else words for script, words in SCRIPTS.items() if arguments.all or words is not None}
    failed = [script for script, words in runs.items()
              if subprocess.call([*runner, REPOSITORY / "Tests/Process" / script, *words], env=variables)]
    for script in failed:
        print(f"FAIL {script}")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
