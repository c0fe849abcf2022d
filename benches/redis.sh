#!/usr/bin/env bash
# Measures the puts of three nodes and three Redis servers in turns, with `dynamo bench` as the client of both.
# For reports/performance.md. Needs Linux, jq, redis-server and redis-cli.
#
#   benches/redis.sh target/release/dynamo [OTHER-PROGRAM...]
#
# CLIENTS: the numbers of clients. ROUNDS: the pairs for each number. TURN: seconds of one measurement, on new servers.
# CONTACTS: how many of the nodes the clients are given. VALUE_BYTES: the size of the values.
set -euo pipefail
mapfile -t programs < <(realpath "$@")
: "${CLIENTS:=50 200}" "${ROUNDS:=5}" "${TURN:=5}" "${CONTACTS:=3}" "${PORT:=14300}"
folder=$(mktemp -d)
stop() {
  { jobs -p | xargs kill || true; wait; } 2>/dev/null
  rm -rf "$folder/data"
}
trap 'stop; rm -rf "$folder"' EXIT
cd "$folder"
DYNAMO_NODES=$(seq -s, -f '127.0.0.1:%g' "$PORT" $((PORT + CONTACTS - 1)))
export DYNAMO_NODES

# A server that finds its port taken exits, and the benchmark would then write into another one.
ensure_running() {
  [ "$(jobs -pr | wc -l)" = "$1" ] || { echo "A server has exited; is one of the three ports from PORT=$PORT taken?" | cat log - >&2; false; }
}

# Waits until the log has this many lines with the text, one of each server.
await_servers() {
  for _ in $(seq 600); do
    ensure_running "$1"
    [ "$(grep -c "$2" log)" -lt "$1" ] || return 0
    sleep 0.1
  done
  cat log >&2
  false
}

start_nodes() {
  : >log
  "$program" cluster --nodes 3 --port "$PORT" --data data </dev/null >>log 2>&1 &
  servers=$(jobs -p)
  await_servers 1 'nodes are up'
  "$program" status --wait 60 >status.txt 2>&1 || { cat log status.txt >&2; false; }
}

# The same servers as in `benches/stores/redis.rs`.
start_redis() {
  local port role=()
  : >log
  for port in $(seq "$PORT" $((PORT + 2))); do
    mkdir -p "data/$port"
    redis-server --bind 127.0.0.1 --port "$port" --dir "data/$port" --appendonly yes --appendfsync always --save '' \
      --repl-diskless-sync-delay 0 "${role[@]}" >>log &
    role=(--replicaof 127.0.0.1 "$PORT")
  done
  servers=$(jobs -p)
  await_servers 3 'Ready to accept connections'
  # A replica can be "online" a second before it gets writes, so wait for one write.
  for _ in $(seq 100); do
    sleep 0.1
    [ "$(redis-cli -p "$PORT" <<<$'SET ready 1\nWAIT 2 500' 2>>log | tail -1)" != 2 ] || return 0
  done
  cat log >&2
  false
}

# Prints the CPU seconds that the servers and their children have used.
server_seconds() {
  local pid
  for pid in $servers $(pgrep -P "${servers//$'\n'/,}"); do cat "/proc/$pid/stat" 2>/dev/null || true; done |
    awk -v hz="$(getconf CLK_TCK)" '{ ticks += $14 + $15 + $16 + $17 } END { print ticks / hz }'
}

# Prints the rate, and the CPU microseconds of one put: in the command, its start included, and in the servers.
measure() {
  local TIMEFORMAT='[%U, %S]' LC_ALL=C before
  before=$(server_seconds)
  [ -z "${VALUE_BYTES:-}" ] || set -- "$@" --keys 1 --value-bytes "$VALUE_BYTES"
  { time "$program" bench --json --workload insert --clients "$clients" --seconds "$TURN" "$@" >result 2>&1; } 2>cpu ||
    { cat result >&2; return 1; }
  jq --slurpfile cpu cpu --argjson spent "[$before, $(server_seconds)]" '(1e6 / .rate / .seconds) as $each
    | {rate, us: (($cpu[0] | add) * $each | round), servers: (($spent[1] - $spent[0]) * $each | round)}' result
}

for clients in $CLIENTS; do
  for round in $(seq "$ROUNDS"); do
    for program in "${programs[@]}"; do
      # Each store is the first in every other pair.
      for turn in "$round" $((round + 1)); do
        if ((turn % 2)); then
          start_nodes
          ours=$(measure)
        else
          start_redis
          redis=$(measure --redis "127.0.0.1:$PORT" --wait 1)
        fi
        stop
      done
      jq -nc --arg program "$program" "{\$program, clients: $clients, ours: $ours, redis: $redis}" | tee -a pairs >&2
    done
  done
done
jq -sr 'def median(f): map(f) | sort | .[length / 2 | floor];
  group_by([.clients, .program])[] | map(.ours.rate / .redis.rate * 100 | round / 100) as $ratios
  | "\(.[0].program), \(.[0].clients) clients: \(median(.ours.rate))/s, Redis \(median(.redis.rate))/s,"
  + " ratio \($ratios | median(.)) of \($ratios); the client takes \(median(.ours.us)) and \(median(.redis.us)) us,"
  + " the servers \(median(.ours.servers)) and \(median(.redis.servers)) us, ratio \(median(.ours.servers / .redis.servers * 100 | round / 100))"' pairs
