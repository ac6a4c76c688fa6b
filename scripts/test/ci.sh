#!/usr/bin/env bash
# Runs the parts of `make ci` or `make ci-more`, up to the first that fails. Ends with the wall and CPU time of each part.
#
#   scripts/test/ci.sh
#   scripts/test/ci.sh more PREVIOUS     PREVIOUS is the version to upgrade from
set -euo pipefail
cd "$(dirname "$0")/../.."

times=$(mktemp)
job_log=$(mktemp)
job=''
end() {
  [ -z "$job" ] || kill -- "-$job" 2>/dev/null || true
  awk -F '\t' -v total="$SECONDS" '
    BEGIN { printf "\n%-36s %9s %9s\n", "Minutes", "wall", "CPU" }
    { cpu += $3 + $4; printf "%-36s %9.1f %9.1f\n", $1, $2 / 60, ($3 + $4) / 60 }
    END { printf "%-36s %9.1f %9.1f\n", "total", total / 60, cpu / 60 }' "$times"
  rm -f "$times" "$job_log"
}
trap end EXIT
# A second SIGTERM, which make forwards, must not interrupt the clean-up.
trap 'trap "" TERM; exit 143' TERM

# part NAME COMMAND...
part() {
  local TIMEFORMAT=$1$'\t%0R\t%0U\t%0S' code=0
  echo "== $1"
  shift
  { time "$@" 2>&3 3>&- || code=$?; } 3>&2 2>>"$times"
  return $code
}

# Starts a part in the background. A build often leaves a core free, because its modules wait for each other.
start_part() {
  # With -m, the job gets a process group of its own.
  set -m
  part "$@" </dev/null >"$job_log" 2>&1 &
  job=$!
  set +m
}

await_part() {
  local code=0
  wait "$job" || code=$?
  job=''
  cat "$job_log"
  return $code
}

ci() {
  part 'system packages' scripts/deps.sh test
  start_part 'build, in the background' scripts/build/ci.sh --build-tests
  part 'other packages' make deps-test deps-bucket certs
  part 'checks of the source' scripts/check/all.sh
  await_part
  part 'released interfaces' env DISTLOG_BIN_DIR="$PWD/.build/ci/release" .tools/venv/bin/python -B Tests/Interfaces/interfaces.py
  part 'tests' make test OPTIMIZED=1 TIER=test,ci
}

more() {
  part 'packages' make deps-test deps-bucket deps-pythons certs
  part 'build: quick' scripts/build/quick.sh distlogd distlog-client
  part "build: CI's" scripts/build/ci.sh
  part 'build: shipped' scripts/build/release.sh distlogd distlog-client distlog-bench scripted-worker
  part "build: $1" scripts/build/old.sh "$1"
  part 'checks of the quick build' make check-build
  part "the README's make test" make test
  part 'slow Swift tests, unoptimized' make test TIER=ci ONLY='Tests$$'
  part 'the shipped programs' make test-release TIER=test
  part 'further tests, and upgrades' env DISTLOG_PREVIOUS_DIR="$(scripts/build/old.sh "$1")" make test OPTIMIZED=1 TIER=more
}

case ${1:-} in
'') ci ;;
more) more "${2:?the version to upgrade from}" ;;
*)
  echo "usage: $0 [more PREVIOUS]" >&2
  exit 64
  ;;
esac
