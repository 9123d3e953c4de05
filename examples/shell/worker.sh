#!/usr/bin/env bash
# A worker that needs only grpcurl and jq. Prints each job's body, and exits when the group has no backlog.
# Usage: worker.sh GROUP HOST:PORT...
set -euo pipefail
group=$1
servers=("${@:2}")

# Calls a method, and sets $response. After a failure, continues with the next node.
call() {
  for _ in {1..30}; do
    response=$(grpcurl -plaintext -max-msg-sz 16777216 -connect-timeout 1 -max-time 10 -d "$2" "${servers[0]}" "broker.Broker/$1") && return
    servers=("${servers[@]:1}" "${servers[0]}")
    sleep 0.5
  done
  return 1
}

request=$(jq -n --arg group "$group" '{group: $group, maxMessages: 10, waitMillis: 2000, leaseMillis: 10000}')
while true; do
  call Pull "$request"
  if jq -e .batches <<<"$response" >/dev/null; then
    jq -r '.batches[].messages[].message.body // "" | @base64d' <<<"$response"
    acks=$(jq --arg group "$group" '{group: $group, settlements: [.batches[].messages[] | {lease, action: "ACK"}]}' <<<"$response")
    call Settle "$acks"
    jq -r '.results[].error.message // empty' <<<"$response" >&2
  elif jq -e '.status | (.idle_because // .idleBecause) == "NOTHING_NEW" and .backlog == null' <<<"$response" >/dev/null; then
    exit 0
  fi
done
