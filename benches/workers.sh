#!/usr/bin/env bash
# One search by many workers: `benches/workers.sh [same] [namespaces] [growth]`. See reports/checker.md.
#
#   same        every scenario of the suite by 2, 3 and 4 workers on loopback, against one thread in memory
#   namespaces  the same with a network namespace and an address for each worker; needs root and iproute2
#   growth      time and traffic of one question, by threads and by workers
#
# It needs jq, GNU time and `cargo build --release --features workers`. DYNAMO names another program, SCENARIOS other scenarios.
set -euo pipefail
cd "$(dirname "$0")/.."
dynamo=${DYNAMO:-target/release/dynamo}
read -ra scenarios <<< "${SCENARIOS:-models/scenarios}"
folder=$(mktemp -d)
spaces=()
trap 'for space in "${spaces[@]}"; do ip netns delete "$space"; done; rm -rf "$folder"' EXIT

# Compares all of the JSON that depends on no engine: counts, coverage, verdicts and whole counterexamples.
compare() {
  local kept='del(.seconds, .["exchanged-bytes"], .smaller, .searches)'
  [ -e "$folder/one" ] || "$dynamo" check "${scenarios[@]}" --threads 1 --json | jq -c "$kept" > "$folder/one"
  jq -c "$kept" "$folder/found" | cmp - "$folder/one"
  echo "$1: the same in all $(wc -l < "$folder/one") scenarios"
}

same() {
  for workers in 2 3 4; do
    "$dynamo" check "${scenarios[@]}" --workers $workers --json > "$folder/found"
    compare "$workers workers on loopback"
  done
}

namespaces() {
  local switch=dynamo-$$-switch
  ip netns add "$switch" && spaces+=("$switch")
  ip -n "$switch" link add bridge type bridge
  ip -n "$switch" link set bridge up
  for worker in 0 1 2 3; do
    local space=dynamo-$$-$worker
    ip netns add "$space" && spaces+=("$space")
    ip -n "$switch" link add "port$worker" type veth peer name eth0 netns "$space"
    ip -n "$switch" link set "port$worker" master bridge up
    ip -n "$space" address add "10.0.0.$((worker + 1))/24" dev eth0
    ip -n "$space" link set eth0 up
  done
  "$dynamo" secrets "$folder/private" > /dev/null
  for workers in 2 3 4; do
    seq -f '10.0.0.%g' $workers > "$folder/hosts"
    for worker in $(seq $((workers - 1)) -1 0); do
      ip netns exec "dynamo-$$-$worker" "$dynamo" check "${scenarios[@]}" --json \
        --workers "$folder/hosts" --worker "$worker" --secrets "$folder/private/member.secrets" > "$folder/found-$worker" &
    done
    wait
    mv "$folder/found-0" "$folder/found"
    compare "$workers workers in namespaces"
  done
}

# A row of the table: the flags, then the question.
measure() {
  local flags=$1
  shift
  rm -rf "$folder/states"
  # shellcheck disable=SC2086
  /usr/bin/time -o "$folder/time" -f '%e %U %S %M' "$dynamo" check "$@" ${flags/FOLDER/$folder/states} --json > "$folder/found" || [ $? -eq 1 ]
  read -r wall user system peak < <(tail -1 "$folder/time")
  jq -r --arg flags "$flags" "\"| \`\(\$flags)\` | \(.unique) | \(.depth) | $wall | \(($user + $system) * 100 | round / 100) | \
\(.unique / ([$wall, 0.01] | max) | round) | \(.[\"exchanged-bytes\"] / .unique * 10 | round / 10) | \($peak / 1024 | round) |\"" "$folder/found"
}

growth() {
  echo "| flags | states | levels | seconds | processor seconds | states/s | bytes exchanged a state | peak MiB of a process |"
  echo "|---|---:|---:|---:|---:|---:|---:|---:|"
  local question=${QUESTION:-models/large/partition.toml}
  for flags in "--threads "{1,2} "--engine dynamo-dfs" "--spill FOLDER --threads "{1,2} "--workers "{1,2,3,4,8,16}; do
    measure "$flags" "$question" --reductions off
  done
  # So few states that only the exchanges count.
  for workers in 2 4 8 16; do
    measure "--workers $workers" lecture-322-concurrent --property no-lost-write
  done
}

[ $# -gt 0 ] || set -- same growth
for part; do
  case $part in
    same | namespaces | growth) $part ;;
    *) echo "there is no part $part: name same, namespaces or growth" >&2 && exit 64 ;;
  esac
done
