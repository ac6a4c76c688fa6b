#!/bin/sh
# Makes .tools/venv: the harness, the Python client, and the packages that tests compare with. Does nothing when they are there.
set -eu
cd "$(dirname "$0")/.."

# grpcio-tools 1.85.1 takes protobuf 7.
packages="grpcio==1.85.1 grpcio-tools==1.85.1 grpcio-reflection==1.85.1 protobuf==7.36.2 h2==4.4.1 cryptography==48.0.0 pyjwt==2.15.1 prometheus-client==0.27.0 kubernetes-validate==1.37.0 durable-streams==0.1.0 httpx==0.29.0 playwright==1.66.1 opentelemetry-sdk==1.45.2 opentelemetry-exporter-otlp-proto-common==1.45.2 ruff==0.17.8 mypy==2.5.0 types-grpcio==1.85.0.20261028 django-stubs==6.1.4"
# Kafka's clients, and their codecs.
packages="$packages confluent-kafka==2.16.2 kafka-python==3.0.13 aiokafka==0.15.0 cramjam==2.15.1 lz4==4.4.5 python-snappy==0.7.3 zstandard==0.26.0"
# A client of the Connect protocol, and a tester of OpenAPI descriptions.
packages="$packages connectrpc==0.13.0 schemathesis==4.32.5"
# Web servers in which the Python client runs, and the builder of its wheel.
packages="$packages django==5.2.20 gunicorn==27.0.1 gevent==26.9.0 uvicorn==0.59.0 setuptools==84.2.1"
# Another event loop, and a package that replaces the TLS contexts of Python.
packages="$packages uvloop==0.24.0 truststore==0.10.5"
# Celery, which runs on the Python client, and a second implementation of cron's rules.
packages="$packages celery==5.7.0 kombu==5.7.0 cronsim==2.9"
# A framework for event sourcing, whose own tests judge histories and guards. They import a cipher.
packages="$packages eventsourcing==9.5.6 pycryptodome==4.8.1"
# The Python client has fixtures for pytest.
packages="$packages pytest==9.2.0"
venv=.tools/venv

# An editable installation of the harness and the client. Its paths are relative, so a copy of the tree uses its own.
link_sources() {
  for site in "$venv"/lib/python*/site-packages; do
    links=$(printf '../../../../../%s\n' Tests/Harness Sources/Client/Python)
    [ "$(cat "$site/distlog-sources.pth" 2>/dev/null)" = "$links" ] || echo "$links" >"$site/distlog-sources.pth"
  done
}

# The stamp holds what was installed, and so is out of date when the list above changes.
if [ -x "$venv/bin/python" ] && [ "$(cat "$venv/packages" 2>/dev/null)" = "$packages" ]; then
  link_sources
  exit 0
fi

if ! python3 -c 'import ensurepip, venv' 2>/dev/null; then
  echo "python-env: python3 has no venv module; run 'make deps', or install python3-venv" >&2
  exit 1
fi
# An environment that works is only added to: tests may be running in it.
"$venv/bin/pip" --version >/dev/null 2>&1 || python3 -m venv --clear "$venv"
rm -f "$venv/packages"
# shellcheck disable=SC2086 # a list of words
"$venv/bin/pip" install --quiet --disable-pip-version-check $packages
link_sources
printf '%s\n' "$packages" >"$venv/packages"
