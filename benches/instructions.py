#!/usr/bin/env python3
"""Counts the instructions that three nodes spend on one put and on one get, for each given program.

  benches/instructions.py target/release/dynamo [OTHER-PROGRAM...]

The nodes run under Valgrind's callgrind, which counts no instructions of the kernel. It slows the nodes down, but
not their timers. So each count is the difference between a run at full speed and a nearly idle run of the same length.
The first program is the client of all. With PROFILES=DIR, the profiles stay in that folder, for `callgrind_annotate`.
"""
import itertools
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

PORT = int(os.environ.get("PORT", "14400"))
NODES = ",".join(f"127.0.0.1:{PORT + node}" for node in range(3))
LOAD = ["--clients", "32", "--keys", "1000", "--distribution", "uniform", "--seconds", "6", "--no-fill"]
WORKLOADS = {"get": "c", "put": "insert"}
NEARLY_IDLE = ["--rate", "1"]


def ask(client: str, *arguments: str) -> str:
    return subprocess.run([client, *arguments, "--node", NODES], check=True, capture_output=True, text=True).stdout


def write_configurations(client: str, program: str, folder: Path) -> list[Path]:
    """Lets the launcher found a cluster with some keys, and returns the files of its nodes."""
    command = [program, "cluster", "--nodes", "3", "--port", str(PORT), "--data", str(folder)]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as launcher:
        try:
            ask(client, "status", "--wait", "60")
            ask(client, "bench", "--workload", "c", "--keys", "1000", "--seconds", "1")
        finally:
            launcher.send_signal(signal.SIGINT)
    return sorted(folder.rglob("n[0-2].toml"))


def control(option: str, nodes: list[subprocess.Popen[bytes]]) -> None:
    subprocess.run(["callgrind_control", option, *(str(node.pid) for node in nodes)], check=True, capture_output=True)


def instructions(profile: Path) -> int:
    return int(re.findall(r"^(?:summary|totals): (\d+)", profile.read_text(), re.MULTILINE)[0])


def measure(client: str, program: str, folder: Path, profiles: Path) -> dict[str, int]:
    nodes = []
    for file in write_configurations(client, program, folder):
        valgrind = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={profiles / file.stem}"]
        nodes.append(subprocess.Popen([*valgrind, program, "node", "--config", str(file)], stderr=subprocess.DEVNULL))
    dumps = itertools.count(1)

    def run(*options: str) -> tuple[int, float]:
        """Returns the instructions and the requests of one run."""
        control("--zero", nodes)
        result = json.loads(ask(client, "bench", "--json", *LOAD, *options))
        control("--dump", nodes)
        total = sum(instructions(profile) for profile in profiles.glob(f"n?.{next(dumps)}"))
        return total, result["rate"] * result["seconds"]

    counts = {}
    try:
        ask(client, "status", "--wait", "120")
        for request, workload in WORKLOADS.items():
            idle, few = run("--workload", workload, *NEARLY_IDLE)
            busy, many = run("--workload", workload)
            counts[request] = round((busy - idle) / (many - few))
    finally:
        for node in nodes:
            node.kill()
            node.wait()
    return counts


def main() -> None:
    programs = [os.path.abspath(program) for program in sys.argv[1:]]
    if not programs:
        sys.exit(__doc__)
    for program in programs:
        with tempfile.TemporaryDirectory() as folder:
            profiles = Path(os.environ.get("PROFILES", folder)).absolute()
            counts = measure(programs[0], program, Path(folder) / "cluster", profiles)
        print(f"{program}: {counts['get']:,} instructions for a get, {counts['put']:,} for a put")


main()
