#!/usr/bin/env bash
# Measures Valkey streams with a primary and two replicas on loopback. Without valkey-server, installs it from conda-forge.
# SIZES=128,1024  CONC=1,16,64,256  BENCH_SECS=8  BENCH_LOCK=file
set -euo pipefail
cd "$(dirname "$0")"
mkdir -p .build
PATH=$PATH:$PWD/.build/valkey/bin
if ! command -v valkey-server >/dev/null; then
  command -v micromamba >/dev/null || { echo 'valkey: install valkey-server with TLS, or micromamba' >&2; exit 1; }
  micromamba create --yes --quiet --prefix "$PWD/.build/valkey" --channel conda-forge 'valkey-server=9.1' >&2
fi
[ .build/valkeybench -nt valkeybench.c ] || cc -O2 -o .build/valkeybench valkeybench.c -lssl
echo "# $(valkey-server --version)"
PYTHONPATH=.. python3 -B bench.py "$PWD/.build/valkeybench"
