#!/usr/bin/env bash
# Shows where three servers spend their CPU time in the produce rows of `make bench ONLY=targets` that have PART in their name.
# Needs perf, and what `make bench` builds. The profile stays in bench/out/perf.data, for `perf report`.
#
#   Benchmarks/drivers/profile.sh PART        such as '1 KiB' or '256 in flight'
set -euo pipefail
cd "$(dirname "$0")/../.."
source Benchmarks/drivers/servers.sh

[ $# -eq 1 ] || fail 'usage: Benchmarks/drivers/profile.sh PART'
tools=${DISTLOG_BIN_DIR:-$(swift build -c release --show-bin-path)}
clean_up_at_exit
make_work_folder 8
launch_cluster "$tools"
perf record --quiet -g -F 2000 -e cpu-clock -o bench/out/perf.data -p "$(tr ' ' , <<<"${cluster[*]}")" &
recorder=$!
# Reading the records back is a small part.
measure node "$leader" "${cluster[*]}" --folder "$work" --seconds 3 --output "$work" --only "$1" --quiet
kill -INT "$recorder"
wait "$recorder" || true
stop "${cluster[@]}"
perf script -i bench/out/perf.data -F ip,sym,dso | .tools/venv/bin/python Benchmarks/reports/profile.py
