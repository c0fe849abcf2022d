#!/usr/bin/env python3
"""Shows where the nodes spend their CPU time in the benchmark of stores.

  DYNAMO=target/production/dynamo benches/profile.py

Samples the three nodes with `perf` during one round of `cargo bench --bench stores`, and groups the samples by the
name of their function. It needs Linux, `perf`, and the right to sample the kernel.
"""
import re
import subprocess
import tempfile
from collections import Counter

SECONDS = 4
PHASES = ("put, 50", "get, 50", "put, 200", "get, 200")
# The first pattern that matches "program-or-library function" wins.
GROUPS = (
    ("kernel: writing, syncing and reading the log", r"kernel.*(ext4|jbd2|blk|bio|virt|folio|filemap|writeback|buffer|xas_|fsync)"),
    ("kernel: datagrams", r"kernel.*(udp|ip_|skb|sock|net|inet|dst|fib|sendto|recv|softirq|loopback|csum|_iter)|libc.*(send|recv)"),
    ("kernel: waking, waiting and the rest", r"kernel"),
    ("allocating and copying memory", r"mi_|memmove|memset|memcpy|drop_in_place|clone|finish_grow"),
    ("Merkle trees", r"merkle|blake3|trees"),
    ("reading the log's index", r"Disk|storage::|memcmp"),
    ("ordered maps: timers, requests", r"btree|Timers"),
    ("encodings and checksums", r"serde|postcard|crc32|codec|xxh"),
    ("the rest of core and server", r""),
)


def samples() -> list[tuple[float, str]]:
    """The time and the function of each sample of a node."""
    bench = ["cargo", "bench", "--quiet", "--bench", "stores"]
    subprocess.run([*bench, "--no-run"], check=True)
    with tempfile.TemporaryDirectory() as folder:
        record = ["perf", "record", "--quiet", "-a", "-e", "cpu-clock", "-F", "4000", "-o", f"{folder}/data"]
        subprocess.run([*record, *bench, "--", str(SECONDS), "1", "dynamo"], check=True)
        script = ["perf", "script", "-i", f"{folder}/data", "--comms", "dynamo", "-F", "time,ip,sym,dso"]
        lines = subprocess.check_output(script, text=True).splitlines()
    fields = (re.match(r"\s*([\d.]+):\s+\S+ (.*) \((.*)\)$", line) for line in lines)
    return [(float(it[1]), f"{it[3].rsplit('/', 1)[-1]} {it[2]}") for it in fields if it]


def main() -> None:
    found = samples()
    # The nodes are killed right after the last phase. Half a second at both ends of a phase is left out.
    start = found[-1][0] - SECONDS * len(PHASES)
    counts: list[Counter[str]] = [Counter() for _ in PHASES]
    for time, function in found:
        phase, offset = divmod(time - start, SECONDS)
        if 0 <= phase < len(PHASES) and 0.5 < offset < SECONDS - 0.5:
            counts[int(phase)][next(name for name, pattern in GROUPS if re.search(pattern, function))] += 1
    print("| share of the nodes' CPU time, by operation and clients |", " | ".join(PHASES), "|")
    print("|---|" + "---:|" * len(PHASES))
    for name, _ in GROUPS:
        print(f"| {name} |", " | ".join(f"{100 * it[name] / it.total():.0f} %" for it in counts), "|")


main()
