#!/usr/bin/env bash
# Fails unless a program was built without mutants. With them, it has the type RunningMutant, whose name survives stripping.
#
#   scripts/check/no-mutants.sh PROGRAM
set -euo pipefail

program=${1:?usage: check-no-mutants.sh PROGRAM}
[ -r "$program" ] || { echo "cannot read $program" >&2; exit 2; }
if LC_ALL=C grep -qazE 'RunningMutant$' -- "$program"; then
  echo "$program contains mutants: build it without -DDISTLOG_MUTANTS" >&2
  exit 1
fi
