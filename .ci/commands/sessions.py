"""Reads console sessions from the pages of the manual, and runs them. tests/docs/mod.rs explains the format of a page."""

import json
import os
import random
import re
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

# A background command is ready when it has printed this.
READY = re.compile("nodes are up|listens on")
# The values of these keys are names too: programs compare them.
TAGS = {"status", "verdict", "property", "expected", "outcome", "result"}
# This limit only guards against a hang.
SECONDS = 1800


def commands(page: str) -> Iterator[str]:
    """The commands of a page. A block that the reader saves becomes a command that writes the file."""
    for marks, language, text in re.findall(r"^((?:<!-- [^\n]*\n)*)```(\w*)\n(.*?)^```$", page, re.MULTILINE | re.DOTALL):
        if file := re.search(r"file: (\S+)", marks):
            yield f"cat > {file[1]} <<'END'\n{text}END"
        if language == "console" and "not compared" not in marks:
            yield from re.findall(r"^\$ (.*)", re.sub(r"\\\n *(> )?", "", text), re.MULTILINE)


def names(value: object, path: str = "") -> Iterator[str]:
    """The names in a JSON value, as in `.nodes[].name`."""
    if isinstance(value, list):
        for element in value:
            yield from names(element, f"{path}[]")
    elif isinstance(value, dict):
        for key, member in value.items():
            yield f"{path}.{key}"
            yield from names(member, f"{path}.{key}")
            if key in TAGS and isinstance(member, str) and " " not in member:
                yield f"{path}.{key}={member}"


def names_in(output: str) -> set[str]:
    """The names in one JSON value, or in one value per line. Other output has no names."""
    for texts in [output], output.splitlines():
        with suppress(ValueError):
            return {name for text in texts for name in names(json.loads(text))}
    return set()


def ten_free_ports() -> int:
    while True:
        first = random.randrange(5000, 7000, 10)
        with suppress(OSError), ExitStack() as sockets:
            for port in range(first, first + 10):
                sockets.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", port))
            return first


class Session(ExitStack):
    """An empty folder and ten ports, which replace 7400 to 7409. No process outlives the session."""

    def __init__(self, program: Path) -> None:
        super().__init__()
        self.home = Path(self.enter_context(tempfile.TemporaryDirectory()))
        (self.home / "bin").mkdir()
        (self.home / "bin/dynamo").symlink_to(program.resolve(strict=True))
        self.port = ten_free_ports()
        self.jobs: list[subprocess.Popen[bytes]] = []

    def start(self, command: str, log: Path) -> subprocess.Popen[bytes]:
        command = command.replace("127.0.0.1:740", f"127.0.0.1:{self.port // 10}")
        command = command.replace("dynamo cluster", f"dynamo cluster --port {self.port}")
        environment = {
            "PATH": f"{self.home}/bin:{os.environ['PATH']}",
            "HOME": str(self.home),
            "TMPDIR": str(self.home),
            "DYNAMO_NODES": ",".join(f"127.0.0.1:{self.port + node}" for node in range(5)),
        }
        with log.open("w") as output, (self.home / "errors").open("w") as errors:
            child = subprocess.Popen(["sh", "-c", command], cwd=self.home, env=environment, start_new_session=True,
                                     stdin=subprocess.PIPE, stdout=output, stderr=errors)
        self.enter_context(child)
        self.callback(lambda: os.killpg(child.pid, signal.SIGKILL) if child.poll() is None else None)
        return child

    def run(self, command: str) -> tuple[int | None, set[str]]:
        """Returns the exit code and the JSON names. A background command that still runs has no exit code."""
        log = self.home / f"output-{len(self.jobs)}"
        if command.startswith("kill %"):
            jobs = [self.jobs[int(number) - 1] for number in re.findall(r"\d+", command)]
            for job in jobs:
                job.terminate()
            return max((job.wait(SECONDS) for job in jobs), key=abs), set()
        if command.endswith(" &"):
            self.jobs.append(job := self.start(f"exec {command[:-2]} 2>&1", log))
            deadline = time.monotonic() + SECONDS
            while job.poll() is None and not READY.search(log.read_text()):
                if time.monotonic() > deadline:
                    raise TimeoutError(command)
                time.sleep(0.02)
            return job.poll(), set()
        child = self.start(command, log)
        child.communicate(timeout=SECONDS)
        return child.returncode, names_in(log.read_text(errors="replace"))

    def errors(self) -> str:
        """The end of the last command's standard error."""
        return (self.home / "errors").read_text(errors="replace")[-300:].strip()
