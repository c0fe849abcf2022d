"""Reads from the text of a Rust file what it names, calls and defines. It relies on the layout of rustfmt."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

Path = tuple[str, ...]

COMMENT_OR_LITERAL = re.compile(r"""//[^\n]*|/\*.*?\*/|r(#+)".*?"\1|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)'""", re.DOTALL)
IMPL = re.compile(r"^( *)impl\b(?:<[^\n]*?>)? ([^{;]*)\{\n.*?^\1\}", re.DOTALL | re.MULTILINE)
WORD = re.compile(r"\s*(\w+|::|\S)")


@dataclass(frozen=True)
class Call:
    line: int
    method: str
    # The type before `::`, the type of `self`, or the name before the dot. Empty after another expression.
    receiver: str


def code_of(text: str) -> str:
    """Drops comments and literals, and keeps the line numbers."""
    return COMMENT_OR_LITERAL.sub(lambda found: "\n" * found[0].count("\n"), text)


def line_at(code: str, offset: int) -> int:
    return code.count("\n", 0, offset) + 1


def tree(code: str, offset: int, prefix: Path = ()) -> tuple[dict[Path, str], int]:
    """Reads a path such as `a::{b, c::d as e}`. Returns each whole path with the name that it binds, and the end."""

    def peek() -> tuple[str, int]:
        found = WORD.match(code, offset)
        return (found[1], found.end()) if found else ("", offset)

    word, offset = peek()
    if word == "{":
        paths: dict[Path, str] = {}
        while peek()[0] not in ("}", ""):
            branch, offset = tree(code, offset, prefix)
            paths |= branch
            if peek()[0] == ",":
                offset = peek()[1]
        return paths, peek()[1]
    path = prefix if word == "self" else (*prefix, word)
    if peek()[0] == "::":
        return tree(code, peek()[1], path)
    if peek()[0] == "as":
        offset = peek()[1]
        return {path: peek()[0]}, peek()[1]
    return {path: path[-1]}, offset


def own_paths(code: str, module: Path) -> Iterator[tuple[int, Path]]:
    """Each path that begins with `crate` or `super`, with its line. It is returned as seen from the crate's root."""
    for found in re.finditer(r"(?<!::)\b(?:crate|super)::", code):
        for path in tree(code, found.start())[0]:
            base = () if path[0] == "crate" else module[: -path.count("super")]
            yield line_at(code, found.start()), base + tuple(name for name in path if name not in ("crate", "super"))


def imports(code: str) -> Iterator[tuple[Path, str]]:
    for found in re.finditer(r"\buse ", code):
        yield from tree(code, found.end())[0].items()


def types(code: str) -> set[str]:
    return set(re.findall(r"\b(?:struct|enum) (\w+)", code))


def functions(code: str) -> set[str]:
    return set(re.findall(r"\bfn (\w+)", code))


def type_of(heading: str) -> str:
    """The `C` of `impl A<B> for b::C<'_> where …`."""
    return re.split(r"[<\s]", heading.rpartition(" for ")[2])[0].rpartition("::")[2]


def methods(code: str) -> Iterator[tuple[str, str]]:
    """Each inherent method that another module can call, after its type."""
    for block in IMPL.finditer(code):
        if " for " not in block[2]:
            yield from ((type_of(block[2]), name) for name in re.findall(r"\bpub\b[\w(): ]* fn (\w+)", block[0]))


def calls(code: str) -> Iterator[Call]:
    blocks = list(IMPL.finditer(code))
    for found in re.finditer(r"(?:\b(\w+)(?:\(\))?\s*)?\.(?=(\w+)(?:\(|::<))|\b([A-Z]\w*)::(?=(\w+))", code):
        receiver = found[1] or found[3] or ""
        if receiver in ("self", "Self"):
            receiver = next((type_of(block[2]) for block in blocks if block.start() < found.start() < block.end()), "")
        yield Call(line_at(code, found.end()), found[2] or found[4], receiver)
