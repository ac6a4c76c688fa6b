#!/usr/bin/env bash
# Runs a command, and beside it a job that only computes. The job has a lower priority, so it fills the time in which tests wait.
#
#   scripts/test/beside.sh 'JOB' COMMAND...     JOB is a line for bash; its output is printed last
#
# Fails if either fails. If the command fails or is interrupted, the job is stopped.
set -euo pipefail

job=$1
shift
log=$(mktemp)
# With -m, the job gets a process group of its own.
set -m
nice bash -c "$job" </dev/null >"$log" 2>&1 &
group=$!
set +m
trap 'kill -- -$group 2>/dev/null || true; rm -f "$log"' EXIT
# A second SIGTERM, which make forwards, must not interrupt the clean-up.
trap 'trap "" TERM; exit 143' TERM

"$@"
echo "Waiting for: $job"
code=0
wait $group || code=$?
cat "$log"
exit $code
