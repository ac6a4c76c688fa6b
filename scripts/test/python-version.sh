#!/usr/bin/env bash
# Installs a Python from conda-forge in .tools/python-<version>, with the packages that the client's quick tests need.
#
#   scripts/test/python-version.sh <version>
set -euo pipefail
cd "$(dirname "$0")/../.."

python=$(scripts/test/conda-program.sh python3 "python=$1" "python-$1")
# In the versions of .tools/venv.
packages=$(grep -oE '[" ](grpcio|grpcio-tools|protobuf|h2|cryptography|pyjwt|gevent|uvloop|truststore)==[0-9.]+' scripts/python-env.sh | cut -c2-)
stamp=.tools/python-$1/packages
if [ "$(cat "$stamp" 2>/dev/null)" != "$packages" ]; then
  # shellcheck disable=SC2086 # a list of words
  "$python" -m pip install --quiet --disable-pip-version-check --root-user-action ignore $packages
  echo "$packages" >"$stamp"
fi
