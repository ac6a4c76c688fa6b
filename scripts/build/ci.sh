#!/usr/bin/env bash
# CI's build in .build/ci/release, which `make test OPTIMIZED=1` and `make sim` share. It is the only build that CI makes.
#
#   scripts/build/ci.sh [TARGET...] [OPTION...]     these targets and what they use, or else all; options go to `swift build`
#
# The product is optimized, because that halves the CPU time of its tests. It contains the mutants, which only the simulator
# can turn on, and it checks for overlapping accesses. Package.swift lists the targets that are not worth optimizing.
set -euo pipefail

DISTLOG_CI_BUILD=1 exec "$(dirname "$0")/targets.sh" "$@" -c release --scratch-path .build/ci -Xswiftc -DDISTLOG_MUTANTS
