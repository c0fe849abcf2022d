"""The public items of a workspace, from rustdoc's JSON. Re-exports and aliases are followed across crates."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

Json = Any


def document(folder: Path) -> Workspace:
    flags = "-Z unstable-options --output-format json --document-hidden-items --cap-lints allow"
    environment = os.environ | {"RUSTDOC": str(Path(__file__).resolve().with_name("rustdoc")), "RUSTDOCFLAGS": flags}
    command = ["cargo", "doc", "--release", "--quiet", "--workspace", "--no-deps", "--lib"]
    subprocess.run(command, cwd=folder, env=environment, check=True)
    return Workspace(json.loads(subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"], cwd=folder)))


class Workspace:
    def __init__(self, metadata: Json) -> None:
        self.folder = Path(metadata["workspace_root"])
        libraries = [package for package in metadata["packages"] if any(target["doc"] for target in package["targets"])]
        self.packages = {package["name"].replace("-", "_"): package for package in libraries}
        output = Path(metadata["target_directory"], "doc")
        self.crates = {name: json.loads((output / f"{name}.json").read_text()) for name in sorted(self.packages)}
        self.roots = {name: Item(self, name, str(crate["root"])) for name, crate in self.crates.items()}
        self.definitions = {
            (summary["kind"], *summary["path"]): Item(self, name, id)
            for name, crate in self.crates.items()
            for id, summary in crate["paths"].items()
            if summary["crate_id"] == 0 and id in crate["index"]
        }

    @cache
    def resolve(self, path: str) -> list[Item | None]:
        """The items with this path. None stands for an item of another project."""
        crate, *names = path.split("::")
        items: list[Item | None] = [self.roots[crate]] if crate in self.roots else []
        for name in names:
            items = [member for item in items for known, member in members(item) if known == name]
        return items

    def paths(self) -> Iterator[tuple[str, Item]]:
        """Every public path with its item, parents first."""

        def below(path: str, item: Item | None, parents: tuple[Item, ...]) -> Iterator[tuple[str, Item]]:
            if item and item not in parents:
                yield path, item
                for name, member in members(item):
                    yield from below(f"{path}::{name}", member, (*parents, item))

        for name, root in self.roots.items():
            yield from below(name, root, ())


@dataclass(frozen=True)
class Item:
    """An item in the crate that defines it."""

    workspace: Workspace
    crate: str
    id: str

    @property
    def entry(self) -> Json:
        return self.workspace.crates[self.crate]["index"][self.id]

    def body(self, *kinds: str) -> Json:
        """The details of this item if it is of one of these kinds, else None."""
        return next((body for kind, body in self.entry["inner"].items() if kind in kinds), None)

    def summary(self, id: int) -> Json:
        return self.workspace.crates[self.crate]["paths"].get(str(id))

    def refers_to(self, id: int) -> Item | None:
        """The item that an id in this item's crate stands for; None if it is private or belongs to another project."""
        if self.workspace.crates[self.crate]["index"].get(str(id), {}).get("crate_id") == 0:
            return Item(self.workspace, self.crate, str(id))
        summary = self.summary(id)
        return self.workspace.definitions.get((summary["kind"], *summary["path"])) if summary else None

    def all(self, ids: Iterable[int]) -> list[Item]:
        return [item for item in map(self.refers_to, ids) if item]

    @cache
    def unaliased(self) -> Item:
        """The type of this project that an alias stands for; otherwise the item itself."""
        alias = self.body("type_alias")
        path = alias and alias["type"].get("resolved_path")
        target = self.refers_to(path["id"]) if path else None
        return target.unaliased() if target else self


def label(name: str, item: Item | None) -> str:
    function = item.body("function") if item else None
    return f"{name}/{len(function['sig']['inputs'])}" if function else name


def fields(item: Item) -> tuple[str, list[Item], bool]:
    """The form of a struct or a variant, its public fields, and whether it also has private ones."""
    match item.body("struct", "variant")["kind"]:
        case {"tuple": ids}:
            return "tuple", item.all(ids), None in ids
        case {"plain": named} | {"struct": named}:
            return "named", item.all(named["fields"]), named["has_stripped_fields"]
    return "unit", [], False


def parts(item: Item) -> list[Item]:
    """The items that a module, a type, a variant or a trait declares."""
    if container := item.body("module", "trait"):
        return item.all(container["items"])
    if not (data := item.body("struct", "enum", "variant")):
        return []
    own = item.all(data["variants"]) if item.body("enum") else fields(item)[1]
    blocks = [block.body("impl") for block in item.all(data.get("impls", []))]
    return own + item.all(id for block in blocks if not block["trait"] for id in block["items"])


@cache
def members(item: Item | None) -> list[tuple[str, Item | None]]:
    """What can follow `item::`, as pairs of a label and an item. A module named `internal` is not an API."""
    found = []
    for part in parts(item.unaliased()) if item else []:
        if use := part.body("use"):
            target = part.refers_to(use["id"])
            found += members(target) if use["is_glob"] else [(label(use["name"], target), target)]
        elif name := part.entry["name"]:
            found.append((label(name, part), part))
    offered = [(name, it) for name, it in found if not (name == "internal" and it and it.body("module"))]
    return sorted(offered, key=lambda member: member[0])
