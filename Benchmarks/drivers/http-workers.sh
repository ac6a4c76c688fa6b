#!/usr/bin/env bash
# Measures JetStream's pull consumer, and then only the rows of `make bench ONLY=targets` for workers over HTTP.
# Takes the arguments of Benchmarks/loads/measure_http_workers.py, and DISTLOG_BIN_DIR and DISTLOG_BENCH_FOLDER as bench.sh does.
set -euo pipefail
cd "$(dirname "$0")/../.."
mkdir -p "${DISTLOG_BENCH_FOLDER:=bench/data}" bench/out
work=$(mktemp -d "$(realpath "$DISTLOG_BENCH_FOLDER")/run.XXXXXX")
trap 'rm -rf "$work"' EXIT

PARTS=workers SIZES=128 BENCH_SECS=4 TMPDIR=$work Benchmarks/peers/nats/run.sh </dev/null | tee "$work/peer-nats.csv"
DISTLOG_BIN_DIR=${DISTLOG_BIN_DIR:-.build/release} .tools/venv/bin/python -B Benchmarks/loads/measure_http_workers.py \
  --folder "$work" --peers "$work" --json bench/out/http-workers.json "$@"
