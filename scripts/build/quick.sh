#!/usr/bin/env bash
# The quick build in .build/debug, which `make run`, `build`, `check` and `test` share: no optimization, debug information or index.
#
#   scripts/build/quick.sh [TARGET...] [OPTION...]     these targets and what they use, or else all; options go to `swift build`
#
# A build with other flags in the same folder compiles everything again.
set -euo pipefail

# One compiler process for each module, so that each declaration is checked once. SwiftPM expects an object file for each
# source file, and only -num-threads gives that.
flags=()
for flag in -whole-module-optimization -disable-batch-mode -num-threads 2; do
  flags+=(-Xswiftc "$flag")
done
exec "$(dirname "$0")/targets.sh" "$@" "${flags[@]}"
