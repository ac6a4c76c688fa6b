#!/usr/bin/env bash
# Turns orders into invoices, each once: worker.sh NAME URL...
set -euo pipefail
worker=$1 servers=("${@:2}") batch='{"records": []}' login=''
[ -z "${DISTLOG_USER:-}" ] || login="Basic $(printf %s "$DISTLOG_USER:$DISTLOG_PASSWORD" | base64 | tr -d '\n')"
instance=$(head -c 12 /dev/urandom | base64) is_stopping=false leave=false late_failures=0
trap is_stopping=true TERM

until $leave; do
  leave=$is_stopping
  request=$(jq -c --arg worker "$worker" --arg instance "$instance" --argjson leave "$leave" '
    # jq rounds numbers above 2^53. So values come as text, and this function returns their numbers as strings.
    def parse_exactly:
      [scan("\"(?:[^\"\\\\]|\\\\.)*\"|-?[0-9][0-9.eE+-]*|[^\"0-9-]+") | if .[:1] == "-" or (.[:1] >= "0" and .[:1] <= "9") then tojson else . end]
      | add | fromjson;
    def invoice($order):
      (if ($order.id | type) == "number" then parse_exactly.id else $order.id | tojson end) as $number
      | "{\"order\":\($number),\"cents\":\(250 * $order.quantity)}";
    def bill:
      [.value | fromjson?] as $parsed
      | if $parsed == [] then {id, reject: "the order is not JSON"}
        elif ($parsed[0].quantity? // null | type) != "number" then {id, reject: "the order has no quantity"}
        else {id, outputs: [{log: "invoices", key, encoding: "text", value: (.value | invoice($parsed[0]))}]} end;
    {$worker, $instance, logs: ["orders"], encoding: "text", wait: 3, receipt, results: [.records[] | bill], $leave}' <<<"$batch")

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
    if $is_stopping && ((++late_failures > 20)); then exit 1; fi # its records move when its lease ends
    servers=("${servers[@]:1}" "${servers[0]}")
    sleep 0.2
  done
  jq -r '.notes[]' <<<"$batch" >&2
done
