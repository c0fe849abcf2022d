# Runs the stages of `.ci/run` and `.ci/thorough`. A stage is a function named `stage_NAME`.

# The tests build this program.
export DYNAMO=target/release/dynamo
# This folder has data of released versions, which is not part of the repository. CONTRIBUTING.md explains it.
shared=${DYNAMO_SHARED:-../shared}

# run_stages "ALL NAMES" [NAME...]: runs the named stages, or all of them, and prints the time of each. A stage stops at its
# first failing command. The later stages still run, so that one run names everything that is wrong.
run_stages() {
  local all=$1 name began status result failed=0 summary=()
  shift
  for name; do
    case $name in -h | --help) sed -n '2,/^set /s/^# \{0,1\}//p' ".ci/$(basename "$0")" && echo "Stages: $all" && return ;; esac
    [[ " $all " = *" $name "* ]] || { echo "There is no stage \`$name\`; choose from: $all." >&2 && return 64; }
  done
  for name in ${*:-$all}; do
    echo "== $name"
    began=$SECONDS
    # Not in a condition: there, Bash would ignore `set -e` inside the stage.
    set +e
    (set -e; "stage_$name")
    status=$?
    set -e
    if [ "$status" = 0 ]; then result=ok; else result=FAILED failed=1; fi
    summary+=("$(printf '%-12s %5d s  %s' "$name" $((SECONDS - began)) "$result")")
    echo "== ${summary[-1]}"
  done
  printf '%s\n' "" "${summary[@]}"
  printf '%-12s %5d s\n' total "$SECONDS"
  return "$failed"
}

# Builds the tests and `$DYNAMO`. `cargo build` would compile the command again, without TLS.
build() {
  cargo test --release --quiet --no-run
}

# Runs the tests that are ignored as "slow", with these arguments for Cargo.
slow_tests() {
  local names known name test=(cargo test --no-fail-fast --test all --test models --test udp --test transport --test protocol --test simulator --example application --example property "$@" -- --ignored)
  names=$(grep -rh --include '*.rs' -A1 '#\[ignore = "slow:' examples models src tests | sed -n 's/.*fn \([a-z0-9_]*\)(.*/\1/p')
  known=$("${test[@]}" --list) || return
  for name in ${names:?}; do
    grep -qE "(^|::)$name: test" <<<"$known" || { echo "The slow test $name is in none of these programs: ${test[*]}" >&2 && return 1; }
  done
  "${test[@]}" $names
}
