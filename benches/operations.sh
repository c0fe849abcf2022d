#!/usr/bin/env bash
# Measures a sealed cluster at work, for reports/operations.md. Needs jq and GNU time.
#
#   benches/operations.sh [move] [disks] [replace] [twin] [dead] [soak]
#
# KEYS: keys that are moved. TURN: seconds of one measurement. TURNS: those of the soak. LOAD: percent of the highest rate.
# CPU_LOAD: lowers the rate until the nodes use at most this percentage of the CPU time that they use at the highest rate.
# FLAGS: more of them for `dynamo bench`. CPU: each node gets so many percent (10 or more) of one processor and no more, like a slow machine of its own. Needs root.
set -euo pipefail
dynamo=$(realpath "${DYNAMO:-target/release/dynamo}")
: "${KEYS:=1000000}" "${TURN:=20}" "${TURNS:=90}" "${LOAD:=70}" "${PORT:=14100}"
folder=$(mktemp -d)
groups=/sys/fs/cgroup/$([ ! -d /sys/fs/cgroup/cpu ] || echo cpu/)dynamo-$$
trap '{ kill -9 $(jobs -p) || true; wait; rmdir "$groups"-* || true; } 2>/dev/null; rm -rf "$folder"' EXIT
cd "$folder"
"$dynamo" secrets . >/dev/null
export DYNAMO_SECRETS=member.secrets

address() { echo "127.0.0.1:$((PORT + $1))"; }

# start NODE FIRST_FOUNDER LINES [FLAG]
start() {
  {
    printf '%b\ndata = "n%s"\nsecrets = "member.secrets"\n[cluster]\nn = 3\nr = 2\nw = 2\n' "$3" "$1"
    for id in "$2" $(($2 + 1)) $(($2 + 2)); do
      printf '[[nodes]]\nname = "n%s"\nid = %s\naddress = "%s"\n' "$id" "$id" "$(address "$id")"
    done
  } >"n$1.toml"
  "$dynamo" node --config "n$1.toml" "${@:4}" 2>"n$1.log" &
  process[$1]=$!
  [ -z "${CPU:-}" ] || confine "$groups-$1" $!
}

# confine GROUP PROCESS, for every 10 ms.
confine() {
  mkdir -p "$1"
  if [ -e "$1/cpu.max" ]; then
    echo "$((CPU * 100)) 10000" >"$1/cpu.max"
  else
    echo 10000 >"$1/cpu.cfs_period_us"
    echo $((CPU * 100)) >"$1/cpu.cfs_quota_us"
  fi
  echo "$2" >"$1/cgroup.procs"
}

# Waits until a node answers. With exit code 2 it has answered, and the cluster is not whole.
await() {
  until [[ $("$dynamo" status --node "$(address "$1")" --timeout-ms 200 --json 2>/dev/null) == *'"nodes":[{"answers":true'* ]]; do
    kill -0 "${process[$1]}" || { cat "n$1.log"; exit 1; }
  done
}

end() { for node; do kill "${process[node]}"; wait "${process[node]}"; done; }

found() {
  for node; do start "$node" "$1" "node = 'n$node'" --bootstrap; done
  for node; do await "$node"; done
}

# Every tenth key has two siblings, and every fiftieth is deleted.
fill() {
  awk -v keys="$KEYS" 'BEGIN { for (i = 0; i < keys; i++) {
    values = i % 50 == 1 ? "null" : sprintf("\"%0100d\"%s", i, i % 10 ? "" : ",\"a sibling\"")
    printf "{\"key\":\"key-%012d\",\"values\":[%s]}\n", i, values } }' | "$dynamo" import -
  # The first load after an import waits for fresh pages of memory.
  turn "warm-up" >/dev/null
}

# YCSB A. Failed operations are a result, and no error. An open loop needs spare clients: when all wait, it falls behind.
# With huge pages its threads take 200 MiB more, and a virtual machine can stall for a second while it finds them.
bench=(env MIMALLOC_ALLOW_THP=0 "$dynamo" bench --json --keys $((KEYS / 100)) --clients 128 ${FLAGS:-})
row() {
  jq -er --arg name "$1" '"\($name): \(.rate) a second for \(.seconds | round) s, \([.operations[].failed] + [.unsent] | add) failed, " +
    ([.operations | to_entries[] | "\(.key) p50 \(.value["p50-ms"]) p99 \(.value["p99-ms"]) p99.9 \(.value["p99.9-ms"]) ms"] | join(", "))' "${2:-load.json}"
}
find_the_rate() {
  "${bench[@]}" --seconds "$TURN" >load.json || true
  row "highest rate"
  rate=$(jq ".rate * $LOAD / 100 | ceil" load.json)
  [ -z "${CPU_LOAD:-}" ] || lower_the_rate
}
# The CPU time falls far more slowly than the rate, because the nodes' batches shrink.
lower_the_rate() {
  local peak used
  peak=$(ticks_of_nodes)
  while used=$(ticks_of_nodes --rate "$rate") && ((used * 100 > peak * CPU_LOAD)); do
    rate=$((rate * 4 / 5))
    ((rate > 0)) || { echo "Idle nodes use more than $CPU_LOAD % of the CPU time of the highest rate; raise CPU_LOAD." >&2 && exit 64; }
  done
  echo "At $rate a second, the nodes use $((used * 100 / peak)) % of the CPU time of the highest rate."
}
# Runs the load with these flags, and prints the CPU time that the first three nodes have used for it.
ticks_of_nodes() {
  local files=("/proc/${process[0]}/stat" "/proc/${process[1]}/stat" "/proc/${process[2]}/stat") before
  before=$(awk '{ sum += $14 + $15 } END { print sum }' "${files[@]}")
  "${bench[@]}" --no-fill --seconds "$TURN" "$@" >load.json || true
  awk -v before="$before" '{ sum += $14 + $15 } END { print sum - before }' "${files[@]}"
}
turn() { "${bench[@]}" --no-fill --rate "$rate" --seconds "$TURN" >load.json || true; row "$1"; }
during() {
  "${bench[@]}" --no-fill --rate "$rate" --seconds 3600 >load.json &
  local load=$!
  # The clients connect.
  sleep 2
  "${@:2}"
  kill "$load"; wait "$load" || true
  row "$1"
}
commit() { "$dynamo" admin commit --wait 2>commit.log || { cat commit.log >&2; false; }; }
timed() { command time -f "$1: %e s, %M KiB" "$dynamo" "$@"; }
memory() { for node in 0 1 2; do awk '/VmRSS/ { printf "%d ", $2 / 1024 }' "/proc/${process[node]}/status"; done; echo MiB; }

move() {
  fill
  turn "usual, $(memory)"
  during "export" timed export old.jsonl
  echo "after it, $(memory)"
  found 4 5 6
  timed import old.jsonl --node "$(address 4)"
  timed export new.jsonl --node "$(address 4)"
  cmp <(tail -n +2 old.jsonl) <(tail -n +2 new.jsonl)
  echo "equal, $(grep -c '"key-' new.jsonl) of $KEYS keys, $(grep -c 'a sibling' new.jsonl) with siblings"
  end 4 5 6
}

# A node does nothing while it commits, so a stopped process is one whose disk hangs.
disks() {
  turn "usual"
  while kill -STOP "${process[2]}"; do sleep 0.2; kill -CONT "${process[2]}"; sleep 0.01; done &
  local brake=$!
  turn "slow disk"
  kill "$brake"; wait "$brake" || true
  kill -STOP "${process[2]}"
  turn "dead disk"
  kill -CONT "${process[2]}"
  end 2
  start 2 0 "node = 'n2'\nreserve-mib = 1000000000"
  await 2
  turn "full disk"
}

fill_and_start_a_spare() {
  fill
  start 3 0 "joiner = { name = 'n3', address = '$(address 3)' }" --bootstrap
  await 3
}

replace() {
  fill_and_start_a_spare
  turn "usual"
  "$dynamo" admin replace n2 n3 "$(address 3)" >/dev/null
  during "replacement" commit
  turn "usual"
  end 3
}

# The same beside a twin: a second cluster with equal data and load, in which nothing changes. A stall of the machine hits both.
twin() {
  local twin="$(address 4),$(address 5),$(address 6)"
  fill_and_start_a_spare
  found 4 5 6
  DYNAMO_NODES=$twin fill
  # Two clusters share caches and the disk, so each is slower than one alone.
  DYNAMO_NODES=$twin "${bench[@]}" --seconds "$TURN" >twin.json &
  find_the_rate
  wait $! || true
  row "its twin" twin.json
  both "usual" sleep "$TURN"
  "$dynamo" admin replace n2 n3 "$(address 3)" >/dev/null
  both "replacement" commit
  end 3 4 5 6
}
both() {
  DYNAMO_NODES=$twin "${bench[@]}" --no-fill --rate "$rate" --seconds 3600 >twin.json &
  local load=$! before=$(ticks)
  during "$@"
  kill "$load"; wait "$load" || true
  row "its twin" twin.json
  # The highest rate falls by about as much, so the load is higher than it says.
  echo "$before $(ticks)" | awk '{ printf "other machines took %d %% of the processors\n", 100 * ($3 - $1) / ($4 - $2) }'
}
ticks() { awk '$1 == "cpu" { print $9, $2 + $3 + $4 + $5 + $6 + $7 + $8 + $9 }' /proc/stat; }

# The node that is replaced is gone for good, so three processes share the machine all the time.
dead() {
  fill_and_start_a_spare
  turn "usual"
  end 2
  "$dynamo" admin replace n2 n3 "$(address 3)" >/dev/null
  during "replacement" replace_the_dead
  turn "usual"
  process[2]=${process[3]}
}
replace_the_dead() {
  commit >/dev/null &
  local change=$!
  sleep 1
  "$dynamo" admin down n2 >/dev/null
  wait "$change"
}

soak() { for number in $(seq "$TURNS"); do turn "turn $number, $(memory)"; done; }

[ $# -gt 0 ] || set -- move disks replace twin dead soak
for part; do
  echo "== $part"
  export DYNAMO_NODES="$(address 0),$(address 1)"
  # No client asks the node whose disk fails.
  [ "$part" = disks ] || [ "$part" = dead ] || DYNAMO_NODES+=",$(address 2)"
  found 0 1 2
  find_the_rate
  "$part"
  end 0 1 2
  rm -r n?
done
