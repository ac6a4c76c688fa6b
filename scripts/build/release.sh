#!/usr/bin/env bash
# Builds programs into .build/release, the same way for `make release`, `make bench` and `make dist`.
#
#   scripts/build/release.sh PROGRAM...
#
# The Swift runtime is linked in, which makes calls into it cheaper. Overlapping accesses are checked at run time only in
# tests and in the simulator. The flags are not in Package.swift, so they do not reach packages that depend on this one.
set -euo pipefail
cd "$(dirname "$0")/../.."

for program; do
  swift build -c release --explicit-target-dependency-import-check error --static-swift-stdlib \
    -Xswiftc -enforce-exclusivity=unchecked --product "$program"
  [ "$program" != distlogd ] || scripts/check/no-mutants.sh .build/release/distlogd
done
