#!/usr/bin/env bash
# What the quick build and CI's build share: a choice of targets, no debug information or index, and short output.
#
#   scripts/build/targets.sh [TARGET...] [OPTION...]     these targets and what they use, or else all; options go to `swift build`
set -euo pipefail
cd "$(dirname "$0")/../.."

while [[ $# -gt 0 && $1 != -* ]]; do
  export DISTLOG_BUILD_ONLY=${DISTLOG_BUILD_ONLY:+$DISTLOG_BUILD_ONLY|}$1
  shift
done

# CodecTests needs generated code, whether it is named or all tests are built.
if [[ "|${DISTLOG_BUILD_ONLY:-}|" == *'|CodecTests|'* || (-z ${DISTLOG_BUILD_ONLY:-} && " $* " == *' --build-tests '*) ]]; then
  scripts/build/c-codec.sh
  export DISTLOG_C_CODEC=1
fi

read -ra flags <<<"${BUILD_FLAGS:-}"
flags+=(--disable-index-store -debug-info-format none -Xswiftc -use-ld=lld -Xswiftc -no-emit-module-separately-wmo)
# The compiler's checks of its own output. The release build keeps them.
for flag in -sil-verify-none -disable-llvm-verify; do
  flags+=(-Xswiftc -Xfrontend -Xswiftc "$flag")
done

# Leaves one line for each package, module and program. swift-distributed-tracing causes warnings about its CMake files.
swift build "$@" "${flags[@]}" 2>&1 | sed -uE \
  -e '/^(Fetched|Updated|Computing version|Computed|Creating working copy|Working copy) /d' \
  -e '/swift-distributed-tracing.*(which are unhandled|CMakeLists.txt$)/d' \
  -e '/^remark: Incremental compilation has been disabled/d' \
  -e '/^\[[0-9/]+\] (Write |Wrapping AST|Copying |Compiling .*\.c$)/d' \
  -e 's/^(\[[0-9/]+\] Compiling [^ ]+) .*/\1/'
