#!/usr/bin/env bash
# Measures a peer's work queue for `make bench ONLY=queues`, on three nodes on loopback. Unpacks its server if needed; no service starts.
#
#   Benchmarks/peers/queues.sh nats|rabbitmq
#
# BENCH_SECS=8  REPEAT=1  NATS_SERVER=<program, 2.10 or later>  DISTLOG_PEER_TOOLS=<folder for the programs>
set -euo pipefail
tools=$(realpath -m "${DISTLOG_PEER_TOOLS:-$(dirname "$0")/.build}")
cd "$(dirname "$0")"
mkdir -p "$tools"

# Debian 12 has 2.9, which cannot sync before an acknowledgement. Debian 13's program runs there, too.
unpack_nats() (
  mkdir -p "$tools/nats/lists/partial" && cd "$tools/nats"
  echo 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie main' >sources.list
  options=(-qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD")
  apt-get "${options[@]}" update
  apt-get "${options[@]}" download nats-server
  dpkg-deb --extract nats-server_*.deb .
  rm -rf nats-server_*.deb lists ./*.bin
)

case ${1:-} in
nats)
  server=${NATS_SERVER:-$tools/nats/usr/sbin/nats-server}
  [ -n "${NATS_SERVER:-}" ] || [ -x "$server" ] || unpack_nats >&2
  echo "# $("$server" --version)"
  ;;
rabbitmq)
  server=$tools/rabbitmq/lib/rabbitmq/sbin/rabbitmq-server
  if ! [ -x "$server" ]; then
    installer=$(command -v micromamba || command -v mamba || command -v conda) ||
      { echo 'queues: RabbitMQ needs micromamba, mamba or conda; "--peers nats" leaves it out' >&2; exit 69; }
    "$installer" create -q -y -p "$tools/rabbitmq" --override-channels -c conda-forge rabbitmq-server=4.2 >&2
  fi
  PATH=$tools/rabbitmq/bin:$PATH
  echo "# $(basename "$tools"/rabbitmq/conda-meta/rabbitmq-server-*.json .json)"
  ;;
*)
  echo "usage: $0 nats|rabbitmq" >&2
  exit 64
  ;;
esac
../../scripts/deps.sh bench-queues >&2
cmp -s queuebench.go "$tools/queuebench.go" ||
  { GO111MODULE=off GOPATH=/usr/share/gocode GOFLAGS='' go build -o "$tools/queuebench" queuebench.go && cp queuebench.go "$tools"; }
PARTS=queue SIZES=128 PYTHONPATH=. exec python3 -B "$1/bench.py" "$server" "$tools/queuebench"
