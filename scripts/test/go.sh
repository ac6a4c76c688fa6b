#!/usr/bin/env bash
# Compiles the Go example and the Go writer of the tests with Debian's grpc-go, and runs the test of forwarding with both.
# The arguments go to Tests/Process/cluster/cluster_forwarding.py.
set -euo pipefail
cd "$(dirname "$0")/../.."

scripts/deps.sh go
build=$PWD/.build/go
mkdir -p "$build/src"
protoc -I Protos --go_out="$build/src" --go-grpc_out="$build/src" log.proto

unformatted=$(gofmt -l Examples/go Tests/Long/Go)
[ -z "$unformatted" ] || { echo "test-go: run gofmt -w on $unformatted" >&2; exit 1; }
export GO111MODULE=off GOPATH=$build:/usr/share/gocode GOCACHE=$build/cache
go build -o "$build/bin/example" ./Examples/go
go build -o "$build/bin/writer" ./Tests/Long/Go

exec "${DISTLOG_PYTHON:-.tools/venv/bin/python}" Tests/Process/cluster/cluster_forwarding.py --go "$build/bin" "$@"
