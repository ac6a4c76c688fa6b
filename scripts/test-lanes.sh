#!/usr/bin/env bash
# usage: scripts/test-lanes.sh SIDE LANE...
# Runs all tests. Those that fit SIDE only compute: they run side by side, in the time that the others leave. All others have
# servers and wait most of the time: they run in lanes, one for each LANE and one for the rest; within a lane one follows the other.
set -euo pipefail
cd "$(dirname "$0")/.."

DISTLOG_BIN_DIR=$(swift build --show-bin-path)
export DISTLOG_BIN_DIR
tests=("$DISTLOG_BIN_DIR/distlogPackageTests.xctest" --testing-library swift-testing)
side=$1
shift

logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT
chrt --idle 0 "${tests[@]}" --filter "$side" >"$logs/0" 2>&1 &
lanes=($!)
others=()
for lane; do
  "${tests[@]}" --no-parallel --skip "$side" --filter "$lane" >"$logs/${#lanes[@]}" 2>&1 &
  lanes+=($!)
  others+=(--skip "$lane")
done
code=0
"${tests[@]}" --no-parallel --skip "$side" "${others[@]}" 2>&1 | tee "$logs/rest" || code=$?
for number in "${!lanes[@]}"; do
  wait "${lanes[number]}" || code=$?
  cat "$logs/$number"
done
if [ "$code" -ne 0 ]; then
  echo 'What failed, from all lanes:'
  # A cause stands at the start or at the end of its line. CI shows only the last lines, so keep them few and short.
  # If an expectation has several lines, its values follow an arrow in a later one.
  grep -hE -m 2 'recorded an issue|\) → |Fatal error|error: Exited' "$logs"/* |
    sed -E 's/^(.{450}).+(.{450})$/\1 … \2/' || true
fi
exit "$code"
