#!/usr/bin/env bash
# Runs the tests that have targets for durations and CPU times, one at a time. Needs an idle machine.
#
#   Benchmarks/drivers/stalls.sh [--area AREA] [PATTERN]     only these scripts, and no Swift tests
set -euo pipefail
cd "$(dirname "$0")/../.."

DISTLOG_BIN_DIR=${DISTLOG_BIN_DIR:-$PWD/.build/release} .tools/venv/bin/python -m harness.runner --tier bench "$@"
[ $# = 0 ] || exit 0
scripts/build/quick.sh FuzzTests CodecTests --build-tests
DISTLOG_STRICT=1 .build/debug/distlogPackageTests.xctest --no-parallel --filter 'KeptInputTests|MergeTests'
