#!/usr/bin/env bash
# Fails unless a program was built without mutants. With them, it has symbols of the type RunningMutant, so check it before stripping.
#
#   scripts/check/no-mutants.sh PROGRAM
set -euo pipefail

program=${1:?usage: check-no-mutants.sh PROGRAM}
[ -r "$program" ] || { echo "cannot read $program" >&2; exit 2; }
if LC_ALL=C grep -qaF RunningMutant -- "$program"; then
  echo "$program contains mutants: build it without -DDISTLOG_MUTANTS" >&2
  exit 1
fi
