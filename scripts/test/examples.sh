#!/usr/bin/env bash
# Builds and runs the examples of the README as a package of their own, as someone who depends on distlog would.
set -euo pipefail
cd "$(dirname "$0")/../.."

folder=$(mktemp -d)
server=''
stop() {
  [ -z "$server" ] || kill "$server" 2>/dev/null || true
  [ -z "$server" ] || wait "$server" || true
  rm -rf "$folder"
}
trap stop EXIT

# In the folder of the quick build, so that the libraries are not built again.
[ ! -f Package.resolved ] || cp Package.resolved Examples
DISTLOG_SHARED_BUILD=1 scripts/build/quick.sh --package-path Examples --scratch-path .build
programs=.build/debug

"$programs/CommitLogExample" "$folder/log"

"${1:-$programs/distlogd}" serve --id node1 --data "$folder/data" --listen 127.0.0.1:0 --expect 1 \
  --tls-cert certs/node1.pem --tls-key certs/node1-key.pem --tls-ca certs/ca.pem \
  --acl-policy certs/policy.csv >"$folder/ready" 2>"$folder/server.log" </dev/null &
server=$!
for _ in $(seq 600); do
  if grep -sq '^ready ' "$folder/ready" || ! kill -0 "$server"; then break; fi
  sleep 0.05
done
grep -q '^ready ' "$folder/ready" || { cat "$folder/server.log" >&2; exit 1; }
address=$(sed -n 's/^ready .*rpc=\([^ ]*\).*/\1/p' "$folder/ready")

"$programs/DistlogClientExample" "$address" certs | tee "$folder/output"
diff - "$folder/output" <<'OUTPUT'
acknowledged at offsets 0...1
acknowledged at offset 2
0 the first
1 the second
2 the third
OUTPUT

# The Python client, installed as a user would. The copy keeps this folder free of what the installation leaves behind.
cp -r Sources/Client/Python "$folder/source"
python=.tools/venv/bin/python
"$python" -m pip install --quiet --disable-pip-version-check --no-deps --target "$folder/packages" "$folder/source"
# Without it, this Python would take the library from Sources.
[ -f "$folder/packages/distlog/__init__.py" ] || { echo "examples: pip has not installed the package distlog" >&2; exit 1; }
run_python() {
  DISTLOG_SERVERS=$address DISTLOG_CA=certs/ca.pem DISTLOG_CERT=certs/root.pem DISTLOG_KEY=certs/root-key.pem \
    PYTHONPATH="$folder/packages" "$python" Examples/client.py
}
run_python | tee "$folder/output"
# The Swift example has used the same cursor: this consumer continues behind its records.
diff - "$folder/output" <<'OUTPUT'
3 order 0
4 order 1
5 order 2
OUTPUT

# The outbox: each service stops in between, and goes on where it was.
shop() { "$programs/OutboxExample" "$address" certs "$@"; }
{
  shop orders 2
  shop payments 1
  shop audit "$folder/position"
  shop shipping
  shop payments
  shop payments
  shop shipping
  shop audit "$folder/position"
} | tee "$folder/output"
diff - "$folder/output" <<'OUTPUT'
shop-orders 0 order 0
shop-to-pay 0 order 0
shop-orders 1 order 1
shop-to-pay 1 order 1
shop-payments 0 paid order 0
shop-to-ship 0 order 0
shop-shipments 0 shipped order 0
shop-payments 1 paid order 1
shop-to-ship 1 order 1
shop-shipments 1 shipped order 1
OUTPUT
