#!/usr/bin/env bash
# usage: scripts/check/closures.sh PROGRAM...     optimized, with debug information
# When Swift 6.3 moves two captured variables of an escaping closure to the stack, it can free the second one too early
# (swiftlang/swift pull request 90120). Debug builds do not show that. This finds such closures by their symbols.
set -euo pipefail

found=$(strings "$@" | sed -nE '/^\$s.*Tf0[ns]*s[ns]*s[ns]*_n/p' | swift demangle --simplified | sed -n '/^specialized closure/p' | sort -u)
[ -z "$found" ] || { printf 'closures: these may be miscompiled; keep their state in one variable:\n%s\n' "$found" >&2; exit 1; }
