#!/usr/bin/env bash
# Which regions of the core (the arms of its branches) `dynamo check` runs: the written scenarios, and these together with the
# generated ones. Needs `rustup component add llvm-tools`. The lines that nothing reaches go to target/coverage/unreached.txt.
set -euo pipefail
cd "$(dirname "$0")/.."
out=target/coverage
tools=$(rustc --print target-libdir)/../bin
dynamo=$out/release/dynamo

# The core is instrumented, and the command, which writes the counts when it exits.
RUSTC_BOOTSTRAP=1 cargo build --quiet --release --target-dir $out -Zprofile-rustflags \
    --config 'profile.release.package.dynamo-protocol.rustflags=["-Cinstrument-coverage"]' \
    --config 'profile.release.package.dynamo.rustflags=["-Cinstrument-coverage"]'
LLVM_PROFILE_FILE=$out/written.profraw $dynamo check models/scenarios --threads 1 >/dev/null
LLVM_PROFILE_FILE=$out/generated.profraw $dynamo check generated --threads 1 >/dev/null
"$tools/llvm-profdata" merge $out/written.profraw -o $out/written.profdata
"$tools/llvm-profdata" merge $out/{written,generated}.profraw -o $out/both.profdata

# Generic code, such as `merkle/tree.rs`, is compiled by the checker and would not be counted.
sources=(src/protocol/{node/{base/{copies,counts,indexes,rings,targets}.rs,change,requests},merkle/compare.rs,quorum/mod.rs}
    src/protocol/node/{exchange,hints,layouts,reap,refill,replica,rollback,start}.rs)
unreached() {
    "$tools/llvm-cov" export --summary-only $dynamo --instr-profile $out/"$1".profdata "${sources[@]}" |
        jq -r '.data[0] | (.files[] | [(.filename | sub(".*/src/protocol/"; "")), .summary.regions]), ["all", .totals.regions]
            | "\(.[0]) \(.[1].count) \(.[1].notcovered)"'
}
echo '| file | regions | not reached by the written scenarios | nor by the generated ones |'
echo '|---|---:|---:|---:|'
paste -d ' ' <(unreached written) <(unreached both) | awk '$3 > 0 { print "| " $1 " | " $2 " | " $3 " | " $6 " |" }'
"$tools/llvm-cov" show $dynamo --instr-profile $out/both.profdata "${sources[@]}" | grep -E '^/|^ +[0-9]+\| +0\|' >$out/unreached.txt
