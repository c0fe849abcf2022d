#!/usr/bin/env bash
# Compares two programs, which take turns on NODES nodes with the same data. For reports/performance.md. Needs jq.
#
#   benches/pairs.sh OLD NEW
#
# KEYS, BYTES: the keys, and the size of each value. ROUNDS: the turns of each program. TURN: seconds of one measurement.
set -euo pipefail
programs=("$(realpath "$1")" "$(realpath "$2")")
: "${NODES:=3}" "${KEYS:=40000}" "${BYTES:=100}" "${ROUNDS:=5}" "${TURN:=3}" "${PORT:=14200}"
folder=$(mktemp -d)
trap '{ kill $(jobs -p) || true; wait; } 2>/dev/null; rm -rf "$folder"' EXIT
cd "$folder"
DYNAMO_NODES=$(seq -s, -f '127.0.0.1:%g' "$PORT" $((PORT + NODES - 1)))
export DYNAMO_NODES

# The old program is the client of both.
ask() { "${programs[0]}" "$@"; }
start() {
  "$1" cluster --nodes "$NODES" --port "$PORT" --data data </dev/null >log 2>&1 &
  ask status --wait 600 >status.txt 2>&1 || { cat log status.txt >&2; false; }
}
stop() { kill $!; wait $!; }
rate() {
  ask bench --json --no-fill --workload "$1" --distribution uniform --keys "$KEYS" --value-bytes "$BYTES" \
    --clients 50 --seconds "$TURN" --seed "$RANDOM" | jq '.rate | round'
}

start "${programs[0]}"
ask bench --workload c --keys "$KEYS" --value-bytes "$BYTES" --clients 200 --seconds 1 >/dev/null
stop
mv data filled
for _ in $(seq "$ROUNDS"); do
  for program in "${programs[@]}"; do
    cp -a filled data
    began=$SECONDS
    start "$program"
    whole=$((SECONDS - began))
    rate c >/dev/null
    echo "$program: whole after $whole s, $(rate c) gets/s, $(rate insert) puts/s"
    stop
    rm -r data
  done
done
