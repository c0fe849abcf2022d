#!/usr/bin/env python3
"""Times what a user waits for: each job on a usual input, and on one that is ten times as large.

  benches/waits.py
  benches/waits.py --seed 7 audit ring

It prints the CPU time and the peak memory of the command, and their growth. The nodes of a cluster are not counted.
It exits with 1 if one of them grows more than 13 times. The commands on a cluster time the client library.
It needs GNU time.
"""
import argparse
import json
import os
import random
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

MOST_GROWTH = 13
# A shorter time is mostly the start of the process, and counts as this long.
LEAST_SECONDS = 0.02


@dataclass
class Bench:
    program: str
    folder: Path
    draw: random.Random

    def save(self, name: str, text: str) -> str:
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(text)
        return name

    def cost(self, command: str) -> tuple[float, float]:
        """Runs a command of the program. Returns its CPU seconds, and its peak memory in MiB."""
        # GNU time starts the program, because a child of this script would inherit its peak memory.
        timed = ["time", "--format", "%U %S %M", self.program, *command.split()]
        done = subprocess.run(timed, cwd=self.folder, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, check=False)
        if done.returncode != 0:
            sys.exit(f"`dynamo {command}` has exited with {done.returncode}: {done.stderr}")
        user, system, kibibytes = map(float, done.stderr.splitlines()[-1].split())
        return user + system, kibibytes / 1024


def history(bench: Bench, kind: str, operations: int) -> str:
    """Saves a correct history of a register, a set or a counter, with five clients and one final read."""
    events: list[dict[str, object]] = []
    request: dict[str, object]
    answer: dict[str, object]
    value = 0
    for number in range(1, operations + 1):
        client = bench.draw.randrange(5)
        if kind == "register" and number % 2 == 0:
            request, answer = {"f": "read"}, {"f": "read", "value": value}
        else:
            value = number
            request = {"f": {"register": "write", "set": "add", "counter": "inc"}[kind]}
            if kind != "counter":
                request["value"] = value
            answer = request
        events += [{"process": client, "type": "invoke", **request}, {"process": client, "type": "ok", **answer}]
    last = list(range(1, operations + 1)) if kind == "set" else value
    events += [{"process": 0, "type": "invoke", "f": "read"}, {"process": 0, "type": "ok", "f": "read", "value": last, "final": True}]
    return bench.save("history.jsonl", "\n".join(map(json.dumps, events)))


def cart_history(bench: Bench, operations: int) -> str:
    """Saves a correct history of a set, whose clients add an element, read the set, and remove the element."""
    events: list[dict[str, object]] = []
    for number in range(operations // 3):
        for verb, asked, answered in [("add", number, number), ("read", None, [number]), ("remove", number, number)]:
            call = {"process": bench.draw.randrange(5), "f": verb}
            events += [{**call, "type": "invoke", "value": asked}, {**call, "type": "ok", "value": answered}]
    return bench.save("history.jsonl", "\n".join(map(json.dumps, events)))


def scenarios(bench: Bench, count: int) -> str:
    for number in range(count):
        fault = bench.draw.choice(["crashes", "drops", "timeouts"])
        text = "format = 1\ncluster = { nodes = 3, n = 3, r = 2, w = 2 }\nclient = [{ steps = ['put k', 'get k'] }]\n"
        bench.save(f"scenarios/{number}.toml", f"{text}faults.{fault} = 1\nexpect.no-lost-write = 'holds'")
    return "scenarios"


def simulation(bench: Bench, load: str) -> str:
    return bench.save("simulation.toml", f"nodes = 5\ncluster = {{ n = 3, r = 2, w = 2 }}\nload = {{ {load} }}")


def delays(bench: Bench, count: int) -> str:
    return bench.save("delays.csv", "\n".join(f"{bench.draw.expovariate(0.2):.3f}" for _ in range(count)))


def members(count: int) -> str:
    return " ".join(f"n{number}" for number in range(count))


# Each job returns its command for a scale of 1 or 10.
JOBS: dict[str, Callable[[Bench, int], str]] = {
    "check: scenarios": lambda bench, scale: f"check {scenarios(bench, 3 * scale)} --all --threads 1",
    "promises: nodes": lambda _, scale: f"promises --n 3 --r 2 --w 2 --nodes {6 * scale}",
    "replay: runs": lambda _, scale: f"replay hint --on model --on sim --runs {100 * scale}",
    "simulate: runs": lambda _, scale: f"simulate --threads 1 --runs {2 * scale}",
    "simulate: time": lambda bench, scale: f"simulate {simulation(bench, f'duration-ms = {10_000 * scale}')} --runs 1",
    "simulate: clients": lambda bench, scale: f"simulate {simulation(bench, f'clients = {5 * scale}, keys = {50 * scale}')} --runs 1",
    "audit: register": lambda bench, scale: f"audit --initial nil --history {history(bench, 'register', 10_000 * scale)}",
    "audit: set": lambda bench, scale: f"audit --history {history(bench, 'set', 10_000 * scale)}",
    "audit: set with removes": lambda bench, scale: f"audit --history {cart_history(bench, 10_000 * scale)}",
    "audit: counter": lambda bench, scale: f"audit --initial 0 --history {history(bench, 'counter', 10_000 * scale)}",
    "pbs: trials": lambda _, scale: f"pbs --distribution lnkd-disk --n 3 --r 1 --w 1 --samples {500_000 * scale}",
    "pbs: delays": lambda bench, scale: f"pbs --distribution {delays(bench, 100_000 * scale)} --n 3 --r 1 --w 1 --samples 1000",
    "ring: nodes": lambda _, scale: f"ring --partitions 16384 --node {members(30 * scale)}",
    "ring: balance": lambda _, scale: f"ring --balance --rings {scale}",
}
# These commands run in this order on one cluster, which the first of them fills.
OF_A_CLUSTER = ["import keys.jsonl", "keys", "export all.jsonl", "restore all.jsonl", "status --deep --wait 60", "get key-0", "put key-0 new --replace"]


@contextmanager
def cluster(bench: Bench) -> Iterator[None]:
    """Runs three nodes, and points all commands at them."""
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    os.environ["DYNAMO_NODES"] = f"127.0.0.1:{port}"
    command = [bench.program, "cluster", "--nodes", "3", "--port", str(port), "--data", "cluster"]
    with subprocess.Popen(command, cwd=bench.folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as launcher:
        try:
            time.sleep(1)
            bench.cost("status --wait 60")
            yield
        finally:
            launcher.terminate()


def costs(bench: Bench, scale: int, verbs: list[str]) -> dict[str, tuple[float, float]]:
    def is_wanted(name: str) -> bool:
        return not verbs or name.split()[0].rstrip(":") in verbs

    measured = {name: bench.cost(job(bench, scale)) for name, job in JOBS.items() if is_wanted(name)}
    if any(map(is_wanted, OF_A_CLUSTER)):
        lines = (json.dumps({"key": f"key-{number}", "values": [bench.draw.randbytes(50).hex()]}) for number in range(10_000 * scale))
        bench.save("keys.jsonl", "\n".join(lines) + "\n")
        with cluster(bench):
            measured |= {f"{command.split()[0]}: keys": bench.cost(command) for command in OF_A_CLUSTER}
            repeats = (json.dumps({"key": f"again-{number // 4}", "values": [str(bench.draw.randrange(3))]}) for number in range(10_000 * scale))
            measured["import: repeated keys"] = bench.cost("import " + bench.save("repeats.jsonl", "\n".join(repeats) + "\n"))
    return measured


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("verbs", nargs="*", help="time only these verbs")
    parser.add_argument("--program", default="target/release/dynamo")
    parser.add_argument("--seed", type=int, default=0)
    args = parser.parse_args()
    results = []
    for scale in (1, 10):
        with tempfile.TemporaryDirectory() as folder:
            results.append(costs(Bench(os.path.abspath(args.program), Path(folder), random.Random(args.seed)), scale, args.verbs))
    print("| verb: what grows | CPU s | ten times | growth | MiB | ten times | growth |\n|---|---:|---:|---:|---:|---:|---:|")
    worst = 0.0
    for name, (seconds, memory) in results[0].items():
        more_seconds, more_memory = results[1][name]
        slower, larger = max(more_seconds, LEAST_SECONDS) / max(seconds, LEAST_SECONDS), more_memory / memory
        print(f"| {name} | {seconds:.2f} | {more_seconds:.2f} | {slower:.1f} | {memory:.0f} | {more_memory:.0f} | {larger:.1f} |")
        worst = max(worst, slower, larger)
    sys.exit(worst > MOST_GROWTH)


if __name__ == "__main__":
    main()
