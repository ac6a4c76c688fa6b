#!/usr/bin/env bash
# Turns orders into invoices, each once: worker.sh NAME URL...
set -euo pipefail
worker=$1 servers=("${@:2}") batch='{"records": []}' login=''
[ -z "${DISTLOG_USER:-}" ] || login="Basic $(printf %s "$DISTLOG_USER:$DISTLOG_PASSWORD" | base64 | tr -d '\n')"

while true; do
  request=$(jq -c --arg worker "$worker" '
    def bill:
      if .encoding != "json" then {id, reject: "the order is not JSON, or its log was not created as application/json"}
      elif (.value.quantity? // null | type) != "number" then {id, reject: "the order has no quantity"}
      else {id, outputs: [{log: "invoices", key, value: {order: .value.id, cents: (250 * .value.quantity)}}]} end;
    {$worker, logs: ["orders"], wait: 3, receipt, results: [.records[] | bill]}' <<<"$batch")

  # A repeat commits nothing twice, so the request goes to one server after the other.
  while true; do
    # The password goes through a pipe, because other users can see a command's arguments.
    response=$(curl -sS --max-time 6 -w '%{http_code}' -H @<(echo "authorization: $login") -H 'content-type: application/json' \
      --data-binary @- "${servers[0]}/v1/groups/billing/work" <<<"$request") || response='no response 503'
    status=${response: -3} batch=${response%???}
    [ "$status" != 200 ] || break
    echo "${servers[0]}: $batch" >&2
    if ((status == 413)); then
      # After a 413, half of the results are sent, and the other records come again. A single record fails.
      request=$(jq -ce 'select(.results != []) | .results |=
        if length > 1 then .[:length / 2 | floor] else map({id, error: "the outputs are too large"}) end' <<<"$request")
    elif ((status < 500 && status != 429)); then
      exit 1
    fi
    servers=("${servers[@]:1}" "${servers[0]}")
    sleep 0.2
  done
  jq -r '.notes[]' <<<"$batch" >&2
done
