#!/usr/bin/env bash
# Installs the system packages that are missing: `deps.sh run` for what building and running needs, `deps.sh dist` for the Debian package,
# `deps.sh test` for what tests, checks and benchmarks need besides, `deps.sh go` for the Go example and its test, `deps.sh deploy` for the
# tests of the folder deploy, `deps.sh kafka` and `deps.sh java` for those of Tests/Long/Kafka, `test-long`, `bench-kafka`, `bench-queues` and `bench-counts` for those targets.
# Says nothing and changes nothing when all is there.
set -euo pipefail

scope=${1:-test}
case $scope in run | dist | test | test-long | go | deploy | kafka | java | bench-kafka | bench-queues | bench-counts) ;; *) echo "usage: $0 run|dist|test|test-long|go|deploy|kafka|java|bench-kafka|bench-queues|bench-counts" >&2; exit 64 ;; esac

missing=()
# need <package> <command...>: the package is missing when the command fails.
need() {
  local package=$1
  shift
  "$@" >/dev/null 2>&1 || missing+=("$package")
}
# Only root has the folders sbin on its PATH.
has() { PATH=$PATH:/usr/sbin:/sbin command -v "$1"; }
library() { pkg-config --exists --print-errors "$1"; }
# protoc comes without google/protobuf/*.proto, which it looks for beside its own installation.
well_known_protos() { test -f "$(dirname "$(dirname "$(command -v protoc)")")/include/google/protobuf/any.proto"; }
python_makes_environments() { python3 -c 'import venv, ensurepip'; }
nginx_folder=$(dirname "$0")/../.tools/nginx
has_nginx() { has nginx || test -x "$nginx_folder/usr/sbin/nginx"; }
# Installing it would start a web server. Older systems have the program in nginx-light.
unpack_nginx() (
  mkdir -p "$nginx_folder" && cd "$nginx_folder" && apt-get -qq download nginx nginx-light || exit
  for package in *.deb; do dpkg-deb --extract "$package" . && rm "$package"; done
)
go_source() { test -e "/usr/share/gocode/src/$1"; }

has swift >/dev/null || {
  echo "deps: there is no swift command. Install Swift 6.2 or later from https://www.swift.org/install/linux/" >&2
  exit 69
}

find_missing() {
  missing=()
  need pkg-config has pkg-config
  need libssl-dev library 'openssl >= 3.0'
  need libnghttp2-dev library 'libnghttp2 >= 1.43'
  need zlib1g-dev library zlib
  need libsnappy-dev library snappy
  need liblz4-dev library liblz4
  need libzstd-dev library libzstd
  need libre2-dev library re2
  need libcurl4-openssl-dev library 'libcurl >= 7.66'
  need openssl has openssl
  need tzdata test -e /usr/share/zoneinfo/Europe/Berlin
  if [ "$scope" = dist ] || [ "$scope" = test ]; then
    ! has dpkg-deb >/dev/null || need dpkg-dev has dpkg-shlibdeps
  fi
  if [ "$scope" = test ]; then
    need libprotobuf-c-dev library libprotobuf-c
    need protobuf-c-compiler has protoc-c
    need protobuf-compiler has protoc
    need libprotobuf-dev well_known_protos
    need curl has curl
    need jq has jq
    need nodejs node -e fetch
    need kcat has kcat
    need shellcheck has shellcheck
    need chromium has chromium
    need procps has pgrep
    has_nginx >/dev/null || unpack_nginx >/dev/null 2>&1 || true
    need nginx has_nginx
    need gcc has cc
    need e2fsprogs has mkfs.ext4
    need iproute2 has ip
    need nghttp2-client has nghttp
    need python3 has python3
    need python3-venv python_makes_environments
    # Unlike the package uwsgi, this starts no service.
    need uwsgi-plugin-python3 has uwsgi_python3
  fi
  if [ "$scope" = test-long ]; then
    need golang-go has go
    need default-jdk-headless has javac
  fi
  if [ "$scope" = deploy ]; then
    need prometheus has promtool
    need debootstrap has debootstrap
  fi
  if [ "$scope" = kafka ]; then
    need golang-go has go
    need golang-github-shopify-sarama-dev go_source github.com/Shopify/sarama
    # For kafka-go.
    need golang-github-klauspost-compress-dev go_source github.com/klauspost/compress
    # For rsyslog, which scripts/test/kafka.sh only unpacks.
    need libestr0 dpkg -s libestr0
    need libfastjson4 dpkg -s libfastjson4
  fi
  if [ "$scope" = java ]; then
    need default-jdk-headless has javac
    need libjetty9-java test -e /usr/share/java/jetty9-server.jar
  fi
  if [ "$scope" = bench-kafka ]; then
    need librdkafka-dev cc -E -include librdkafka/rdkafka.h -x c /dev/null
  fi
  if [ "$scope" = bench-queues ]; then
    need golang-go has go
    need golang-github-nats-io-go-nats-dev go_source github.com/nats-io/nats.go
    need golang-github-rabbitmq-amqp091-go-dev go_source github.com/rabbitmq/amqp091-go
  fi
  if [ "$scope" = bench-counts ]; then
    need valgrind has vgdb
    need binutils has objcopy
  fi
  if [ "$scope" = go ]; then
    need golang-go has go
    need golang-google-grpc-dev go_source google.golang.org/grpc
    # Otherwise apt-get would choose version 1.3, which has no registry.go and does not fit the generated code.
    need golang-github-golang-protobuf-1-5-dev go_source github.com/golang/protobuf/proto/registry.go
    need protoc-gen-go-1-5 has protoc-gen-go
    need protoc-gen-go-grpc has protoc-gen-go-grpc
  fi
}

find_missing
[ ${#missing[@]} -gt 0 ] || exit 0

command -v apt-get >/dev/null || {
  echo "deps: missing: ${missing[*]} (Debian's names). There is no apt-get here: install them by hand." >&2
  exit 69
}
as_root=()
if [ "$(id -u)" -ne 0 ]; then
  if command -v sudo >/dev/null && { sudo -n true 2>/dev/null || [ -t 0 ]; }; then
    as_root=(sudo)
  else
    echo "deps: missing: ${missing[*]}. Neither root nor able to use sudo; let an administrator run:" >&2
    echo "  apt-get install --no-install-recommends ${missing[*]}" >&2
    exit 77
  fi
fi

echo "deps: installing ${missing[*]}"
apt_get() {
  # ${a[@]+"${a[@]}"}: an empty array is unbound for older bash.
  ${as_root[@]+"${as_root[@]}"} env DEBIAN_FRONTEND=noninteractive \
    apt-get -qq -o Dpkg::Use-Pty=0 "$@"
}
apt_get update
# With the new lists, the next search unpacks nginx.
packages=()
for package in "${missing[@]}"; do [ "$package" = nginx ] || packages+=("$package"); done
apt_get install -y --no-install-recommends ${packages[@]+"${packages[@]}"} >/dev/null

find_missing
[ ${#missing[@]} -eq 0 ] || {
  echo "deps: still missing after the installation: ${missing[*]}. This system's version may be too old." >&2
  exit 69
}
