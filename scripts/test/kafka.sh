#!/usr/bin/env bash
# Puts sarama, kafka-go, rsyslog and quixstreams into .build/kafka, and runs Tests/Long/Kafka/programs.py with the arguments.
# Without arguments, also runs failovers under an older librdkafka.
# KAFKA_GO names a GOPATH with github.com/segmentio/kafka-go (v0.4.48) and github.com/pierrec/lz4/v4. Without it, kafka-go is left out.
set -euo pipefail
cd "$(dirname "$0")/../.."

scripts/deps.sh kafka
build=$PWD/.build/kafka
mkdir -p "$build"

[ -z "$(gofmt -l Tests/Long/Kafka)" ] || { echo "test-kafka: run gofmt -w Tests/Long/Kafka" >&2; exit 1; }
GO111MODULE=off GOPATH=/usr/share/gocode GOCACHE=$build/cache go build -o "$build/sarama" ./Tests/Long/Kafka/sarama

# Debian's kafka-go knows only a Fetch version that Kafka 4 has removed.
rm -f "$build/kafkago"
[ -z "${KAFKA_GO:-}" ] ||
  GO111MODULE=off GOPATH=$KAFKA_GO:/usr/share/gocode GOCACHE=$build/cache go build -o "$build/kafkago" ./Tests/Long/Kafka/kafkago

# Only unpacked: installing it would start a daemon, and remove the machine's own one.
if [ ! -x "$build/rsyslog/usr/sbin/rsyslogd" ]; then
  (cd "$build" && apt-get -qq download rsyslog rsyslog-kafka)
  for package in "$build"/rsyslog*.deb; do dpkg-deb --extract "$package" "$build/rsyslog"; done
fi

# It needs another version of confluent-kafka than the other tests.
[ -x "$build/venv/bin/pip" ] || python3 -m venv "$build/venv"
"$build/venv/bin/pip" install --quiet --disable-pip-version-check quixstreams==3.28.1

# librdkafka 2.4 to 2.6 follows a new leader only if its epoch is higher.
[ -d "$build/librdkafka-2.6" ] ||
  "$build/venv/bin/pip" install --quiet --disable-pip-version-check --target "$build/librdkafka-2.6" confluent-kafka==2.6.1
[ $# -gt 0 ] || PYTHONPATH=$build/librdkafka-2.6 .tools/venv/bin/python -B Tests/Process/kafka/kafka_failover.py --rounds 4

exec .tools/venv/bin/python -B Tests/Long/Kafka/programs.py "$@"
