#!/usr/bin/env python3
"""Asks the checker 100 drawn ordinary questions, and prints what it decides, and by which search.

  benches/questions.py --save old.json --program ../old/dynamo
  benches/questions.py --compare old.json
  benches/questions.py --advice old.json
  benches/questions.py --print 17 > question.toml

The limit counts states, so all but the times repeat exactly. With --compare it exits with 1 if a verdict has changed,
a run is lost, or fewer questions are decided. It takes several minutes.
"""
import argparse
import json
import random
import resource
import shlex
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path
from typing import TypedDict

QUESTIONS = 100
OPEN = "inconclusive"
PROPERTIES = ["no-lost-write", "converges", "regular", "read-your-writes", "linearizable", "durable-f", "available-writes"]
FAULTS = ["crashes", "crashes", "partitions", "timeouts", "drops", "disk-losses"]
SETTINGS = ["", "", "", "anti-entropy = 'off'", "read-repair = 'blocking'", "versioning = 'last-writer-wins'"]
# The clients, and an outcome that a user might ask about.
STORIES = [
    ([["put k", "get k"]], "c0.1 = stored, c0.2 = none"),
    ([["put k", "get k", "get k"]], "c0.2 = v1, c0.3 = none"),
    ([["put k"], ["get k"]], "c0.1 = failed, c1.1 = v1"),
    ([["put k", "get k"], ["put k"]], "c0.1 = stored, c0.2 = v2"),
    ([["get k", "put k"], ["get k", "put k"]], "c0.2 = failed, c1.2 = failed"),
    ([["get k"], ["get k", "put k"]], "c1.2 = failed"),
    ([["put k", "get k", "delete k", "get k"]], "c0.2 = v1, c0.3 = stored, c0.4 = v1"),
    ([["put a", "put b", "get a"]], "c0.1 = stored, c0.3 = none"),
]


class Answer(TypedDict):
    verdicts: dict[str, str]
    searches: dict[str, str]
    seconds: float


def question(seed: int, number: int) -> str:
    draw = random.Random(seed * QUESTIONS + number)
    nodes, (r, w) = draw.choice([3, 3, 4, 4, 5, 6]), draw.choice([(2, 2), (2, 2), (2, 2), (1, 1), (1, 3), (1, 2)])
    lines = ["format = 1", "[cluster]", f"nodes = {nodes}", "n = 3", f"r = {r}", f"w = {w}"]
    lines += [f"quorum = '{draw.choice(['sloppy', 'strict'])}'", draw.choice(SETTINGS)]
    clients, outcome = draw.choice(STORIES)
    lines += [f"[[client]]\nsteps = {steps}" for steps in clients]
    faults = Counter(draw.choices(FAULTS, k=draw.choice([1, 1, 1, 2])))
    lines += ["[faults]", *(f"{fault} = {count}" for fault, count in faults.items())]
    if draw.random() < 0.25 and faults.keys() & {"crashes", "partitions"}:
        lines.append("lasting = 'on'")
    if draw.random() < 0.2 and nodes == 4:
        lines += ["[membership]", draw.choice(["operators = [['leave 3@0']]", "founders = 3\noperators = [['join 3@0']]"])]
    if number % 3 == 0:
        lines += ["[outcomes]", f"'{outcome}' = '?'"]
    else:
        lines += ["[expect]", *(f"{name} = '?'" for name in draw.sample(PROPERTIES, draw.choice([1, 1, 3])))]
    return "\n".join(lines) + "\n"


def cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def ask(program: str, text: str, states: int) -> Answer:
    began = cpu_seconds()
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "question.toml")
        file.write_text(text)
        command = [program, "check", str(file), "--json", "--quick", "--threads", "1", "--max-states", str(states)]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
    if not done.stdout:
        sys.exit(f"{text}\n{done.stderr}")
    report = json.loads(done.stdout)
    verdicts = {goal["name"]: goal["verdict"] for goal in report["properties"] + report.get("outcomes", [])}
    searches: dict[str, str] = {}
    for search in report["searches"]:
        covered = search["cleared"] if search["kind"] in ("full", "coarse", "abstraction") else []
        for name, verdict in verdicts.items():
            if verdict != OPEN and name in (covered if verdict in ("holds", "never") else search["refuted"]):
                searches.setdefault(name, search.get("row", search["kind"]))
    return Answer(verdicts=verdicts, searches=searches, seconds=cpu_seconds() - began)


def follow_advice(program: str, text: str) -> bool:
    """Whether the first command that an open check proposes gives all verdicts within 30 s."""
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "question.toml")
        file.write_text(text)
        command = [program, "check", str(file), "--threads", "1", "--max-states", "1"]
        lines = subprocess.run(command, capture_output=True, text=True, check=False).stdout.splitlines()
        advice = next(shlex.split(line)[1:] for line in lines if line.startswith("  dynamo check "))
        return subprocess.run([program, *advice, "--timeout", "30s"], capture_output=True, check=False).returncode == 0


def measure_advice(program: str, seed: int, answers: list[Answer]) -> None:
    ended = []
    for number, answer in enumerate(answers):
        if OPEN in answer["verdicts"].values():
            began = cpu_seconds()
            ended.append(follow_advice(program, question(seed, number)))
            print(f"{number:3}{cpu_seconds() - began:6.1f} s  {'decided' if ended[-1] else OPEN}", flush=True)
    print(f"The first advice decides {sum(ended)} of {len(ended)} open questions.")


def decided(answers: list[Answer]) -> int:
    return sum(OPEN not in answer["verdicts"].values() for answer in answers)


def summary(answers: list[Answer]) -> str:
    searches = Counter(search for answer in answers for search in answer["searches"].values())
    counts = ", ".join(f"{search} {count}" for search, count in searches.most_common())
    seconds = sum(answer["seconds"] for answer in answers)
    return f"{decided(answers)} of {len(answers)} questions decided in {seconds:.0f} CPU seconds. Verdicts: {counts}"


def is_no_worse(old: list[Answer], new: list[Answer]) -> bool:
    is_good = decided(new) >= decided(old)
    for number, (before, after) in enumerate(zip(old, new, strict=True)):
        for name, was in before["verdicts"].items():
            now = after["verdicts"][name]
            if now != was:
                print(f"{number}: {name} was {was}, and is {now}")
                is_good &= was == OPEN or (now == OPEN and was in ("holds", "never"))
    print("Before:", summary(old))
    return is_good


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", default="target/release/dynamo")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--max-states", type=int, default=60_000)
    parser.add_argument("--save", type=Path, help="write the answers to this file")
    parser.add_argument("--compare", type=Path, help="compare with the saved answers for the same seed")
    parser.add_argument("--advice", type=Path, help="follow the first advice for each open one of these saved answers")
    parser.add_argument("--print", type=int, metavar="NUMBER", help="print this question as a scenario")
    args = parser.parse_args()
    if args.print is not None:
        print(question(args.seed, args.print), end="")
        return
    if args.advice:
        measure_advice(args.program, args.seed, json.loads(args.advice.read_text()))
        return
    old = json.loads(args.compare.read_text()) if args.compare else None
    answers = []
    for number in range(QUESTIONS):
        answer = ask(args.program, question(args.seed, number), args.max_states)
        verdicts = (f"{name}: {verdict} ({answer['searches'].get(name, '-')})" for name, verdict in answer["verdicts"].items())
        print(f"{number:3}{answer['seconds']:6.1f} s  {'; '.join(verdicts)}", flush=True)
        answers.append(answer)
    print(summary(answers))
    if args.save:
        args.save.write_text(json.dumps(answers))
    sys.exit(old is not None and not is_no_worse(old, answers))


if __name__ == "__main__":
    main()
