#!/usr/bin/env bash
# usage: scripts/test-lanes.sh SIDE
# Runs all tests. Swift tests that fit SIDE only compute: they run side by side, in the time that the others leave. The other Swift
# tests run one after the other and on the test clock, in one of the lanes of Tests/Python/run.py.
set -euo pipefail
cd "$(dirname "$0")/.."

DISTLOG_BIN_DIR=$(swift build --show-bin-path)
export DISTLOG_BIN_DIR
tests=("$DISTLOG_BIN_DIR/distlogPackageTests.xctest" --testing-library swift-testing)
side=$1

logs=$(mktemp -d)
# A background job does not get the terminal's interrupt.
trap 'jobs -pr | xargs -r kill; rm -rf "$logs"' EXIT
timeout 2h chrt --idle 0 "${tests[@]}" --filter "$side" >"$logs/side" 2>&1 &
computing=$!
code=0
.tools/venv/bin/python -B Tests/Python/run.py --first ".tools/venv/bin/python Tests/Python/testclock.py ${tests[*]@Q} --no-parallel --skip ${side@Q}" 2>&1 | tee "$logs/lanes" || code=$?
wait "$computing" || {
  code=$?
  echo "FAILED the tests that only compute: exit code $code" >>"$logs/side"
}
cat "$logs/side"
if [ "$code" -ne 0 ]; then
  echo 'What failed, from all lanes:'
  # A cause stands at the start or at the end of its line. CI shows only the last lines, so keep them few and short.
  # If an expectation has several lines, its values follow an arrow in a later one.
  grep -hE -m 6 '^FAILED |recorded an issue|\) → |Fatal error|error: Exited' "$logs"/* |
    sed -E 's/^(.{450}).+(.{450})$/\1 … \2/' || true
fi
exit "$code"
