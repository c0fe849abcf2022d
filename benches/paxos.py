#!/usr/bin/env python3
"""Compares the speed of Stateright's checker on our actors with its speed on Stateright's own example of Paxos.

  benches/paxos.py [--program target/release/dynamo] [--rounds 3]

Both run breadth-first on one CPU, in turns. The script builds the example from the source that Cargo has fetched,
in target/paxos. It needs Linux.
"""
import argparse
import json
import os
import re
import shutil
import statistics
import subprocess
from pathlib import Path

# Stateright's checker cannot prove convergence, and our engine would search in its place. So the property is an invariant.
OURS = "check two-writers --encoding actor --with crash --property no-lost-write --reductions off --timeout 5s --threads 1 --json"
# Paxos with six clients does not end soon, so it is stopped at its first report after this many CPU seconds.
PAXOS_SECONDS = 5


def build_paxos() -> Path:
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--format-version", "1"]))
    manifest = next(package["manifest_path"] for package in metadata["packages"] if package["name"] == "stateright")
    copy = Path("target/paxos")
    if not copy.exists():
        shutil.copytree(Path(manifest).parent, copy)
        # The table keeps Cargo from taking the copy for a member of our workspace.
        with open(copy / "Cargo.toml", "a") as file:
            file.write("\n[workspace]\n")
    subprocess.run(["cargo", "build", "--quiet", "--release", "--example", "paxos"], cwd=copy, check=True)
    return copy / "target/release/examples/paxos"


def cpu_seconds(process: subprocess.Popen[str]) -> float:
    """Waits until the process ends, and returns its CPU time."""
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    return usage.ru_utime + usage.ru_stime


def rate_of_paxos(program: Path) -> float:
    process = subprocess.Popen([program, "check", "6"], stdout=subprocess.PIPE, text=True)
    for line in process.stdout or []:
        report = re.search(r"unique=(\d+)", line)
        ticks = Path(f"/proc/{process.pid}/stat").read_text().rsplit(")", 1)[1].split()[11:13]
        seconds = sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")
        if report and seconds >= PAXOS_SECONDS:
            process.kill()
            process.wait()
            return int(report[1]) / seconds
    raise SystemExit("The example of Paxos has ended too early.")


def rate_of_actors(program: str) -> float:
    """The time is that of the whole command. Only the states of the largest search count."""
    process = subprocess.Popen([program, *OURS.split()], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    searches = json.loads("".join(process.stdout or []))["searches"]
    states: int = max(search["states"] for search in searches)
    return states / cpu_seconds(process)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", default="target/release/dynamo")
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    paxos = build_paxos()
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    ratios = []
    for _ in range(args.rounds):
        theirs, ours = rate_of_paxos(paxos), rate_of_actors(args.program)
        ratios.append(ours / theirs)
        print(f"unique states per CPU second: Paxos {theirs:,.0f}, our actors {ours:,.0f}")
    print(f"median ratio: {statistics.median(ratios):.1f}")


if __name__ == "__main__":
    main()
