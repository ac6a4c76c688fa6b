#!/usr/bin/env bash
# Executes the marked commands of the README and the guide, with the programs of DISTLOG_BIN_DIR and `distlogd dev` in a folder of its own.
set -euo pipefail
cd "$(dirname "$0")/../.."

programs=$(cd "${DISTLOG_BIN_DIR:?where distlogd and distlog-client are}" && pwd)
work=$(mktemp -d "${TMPDIR:-/tmp}/distlog-five.XXXXXX")
dev=''
stop() {
  [ -z "$dev" ] || kill "$dev" 2>/dev/null || true
  [ -z "$dev" ] || wait "$dev" || true
  rm -rf "$work"
}
trap stop EXIT

port=$((20000 + RANDOM % 10000))
{
  echo 'trap "kill \$(jobs -p) 2>/dev/null || true; wait" EXIT'
  sed -n '/<!-- executed by scripts\/test-five-minutes.sh -->/,/^```$/p' README.md docs/guide.md | grep -v -e '^<!--' -e '^```'
} >"$work/commands"
for command in 'cluster verify' 'curl .* POST'; do
  grep -q "$command" "$work/commands" || { echo "the manual does not have the command $command any more" >&2; exit 1; }
done
# A debug build writes fewer records in the same time, and other programs may use port 8080.
sed -i -e 's/seq 1 1000000/seq 1 100000/' -e 's/PID/$(leader)/' -e "s/8080/$((port + 50))/" "$work/commands"
# Prints the leader's process id, as somebody reads it from the output of `distlogd dev`.
leader() {
  local id
  id=$(distlog-client -o json servers | sed 's/.*"leaderId":"\([^"]*\)".*/\1/')
  awk -v id="$id" '$1 == id { print $5 }' ready
}
export -f leader

cd "$work"
# A busy machine must not depose the leader.
DISTLOG_RAFT_ELECTION_TIMEOUT=1500ms "$programs/distlogd" dev --port $port >ready 2>errors </dev/null &
dev=$!
for _ in $(seq 1200); do
  if grep -q '^ready ' ready || ! kill -0 "$dev"; then break; fi
  sleep 0.05
done
grep -q '^ready ' ready || { cat ready errors >&2; exit 1; }

DISTLOG_LISTEN_RPC=127.0.0.1:0 bash -euo pipefail commands 2>&1 | tee output
grep -q 'none lost, none twice' output || { echo "records are missing or there twice" >&2; exit 1; }
grep -q 'the same on 3 servers' output || { echo "the servers do not hold the same" >&2; exit 1; }
grep -q '0-100000 ' output || { echo "the servers do not hold 100,001 records" >&2; exit 1; }
grep -q '^{"record":.*"value":"TGV0J3MgR28gIzEK"' output || { echo "curl does not read the record" >&2; exit 1; }
echo "ok first_five_minutes"
