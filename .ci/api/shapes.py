"""The shape of an item: what a program relies on, besides the path. A shape has these aspects:

    fields, variants   all of them, if a program can list them all
    requires           the supertraits of a trait, and its items without a default
    type               of a field, a constant, a function or an alias, without lifetimes
    bounds             on the type parameters of a function or a type
    offers             trait implementations, also of auto traits; `const`; `dyn`; the features of a crate
    is                 the type that a second path names
    folder             of a crate

A type of this project is written as one of its public paths, so its definition can move or get a new name. Other types
are compared by their last name. Items behind the features `tls`, `page` and `workers` are not compared.
"""

import re
from collections import defaultdict
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from items import Item, Json, Workspace, fields

Shape = dict[str, set[str]]
# Programs cannot name these traits, and they differ between compilers.
UNSTABLE = {"Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"}


def breaks(aspect: str, old: set[str], new: set[str] | None) -> str:
    """Says how the change of an aspect breaks a program; empty if it does not."""
    if new is None:
        return "is no longer exhaustive" if aspect in ("fields", "variants") else "is another kind of item"
    # A type that had no public path may have one now.
    bare = set(re.findall(r"(?<![:\w])[A-Z]\w*", " ".join(old)))
    old, new = ({re.sub(r"(?:\w+::)+(\w+)", lambda path: path[1] if path[1] in bare else path[0], it) for it in side}
                for side in (old, new))
    lost = set() if aspect in ("requires", "bounds") else old - new
    gained = set() if aspect == "offers" else new - old
    return ", ".join([f"lost `{it}`" for it in sorted(lost)] + [f"gained `{it}`" for it in sorted(gained)])


class Shapes:
    def __init__(self, workspace: Workspace) -> None:
        self.workspace = workspace
        longest_first = sorted(workspace.paths(), key=lambda pair: (len(pair[0]), pair[0]), reverse=True)
        self.names = {item: path for path, item in longest_first}
        self.selves: dict[Item, Json] = {}
        self.impls: dict[Item, set[str]] = defaultdict(set)
        # A type's own crate does not list the traits that other crates implement for it.
        for name, crate in workspace.crates.items():
            for block in workspace.roots[name].all(crate["index"]):
                if (impl := block.body("impl")) and not impl["blanket_impl"] and not impl["is_negative"]:
                    self.selves |= {item: impl["for"] for item in [block, *block.all(impl["items"])]}
                    if impl["trait"]:
                        self.add_impl(block, impl)

    def add_impl(self, block: Item, impl: Json) -> None:
        trait, subject = self.text(block, impl["trait"]), self.text(block, impl["for"])
        types = sorted(f", {it.entry['name']} = {self.text(it, body['type'])}"
                       for it in block.all(impl["items"]) if (body := it.body("assoc_type")))
        ours = re.search(r"\w+(::\w+)+", f"{subject} {trait}")
        if ours and trait not in UNSTABLE and (owner := self.type_at(ours[0])):
            self.impls[owner].add(trait + ("" if subject.startswith(ours[0]) else f" for {subject}") + "".join(types))

    @cache
    def type_at(self, path: str) -> Item | None:
        return next((it for it in self.workspace.resolve(path) if it and it.body("struct", "enum", "trait", "type_alias")), None)

    def renamed(self, text: str) -> str:
        """Replaces the paths of a release by today's names of the same types."""

        def name(path: re.Match[str]) -> str:
            item = self.type_at(path[0])
            if item and (alias := item.body("type_alias")):
                target = self.text(item, alias["type"])
                return target.split("<")[0] if text.startswith("<", path.end()) else target
            return self.names[item] if item else path[0]

        return re.sub(r"\w+(::\w+)+", name, text)

    def text(self, item: Item, node: Json, given: dict[str, str] | None = None) -> str:
        """Writes a type or a bound that occurs in `item`. `given` has the arguments of an alias."""

        def each(nodes: Json) -> list[str]:
            return [text for text in map(write, nodes) if text]

        def write(node: Json) -> str:
            match node:
                case {"id": id, "path": path, "args": args}:
                    target, summary = item.refers_to(id), item.summary(id)
                    if target and (alias := target.body("type_alias")):
                        names = [it["name"] for it in alias["generics"]["params"] if "lifetime" not in it["kind"]]
                        values = each(args["angle_bracketed"]["args"]) if args else []
                        return self.text(target, alias["type"], dict(zip(names, values)))
                    last = (summary["path"] if summary else path.split("::"))[-1]
                    return f"{self.names.get(target, last) if target else last}{write(args)}"
                case {"generic": "Self"} if item in self.selves:
                    return write(self.selves[item])
                case {"generic": str(name)} | {"primitive": str(name)} | {"expr": str(name)}:
                    return (given or {}).get(name, name)
                case {"angle_bracketed": it}:
                    inside = each(it["args"] + it["constraints"])
                    return f"<{', '.join(inside)}>" if inside else ""
                case {"name": name, "binding": binding}:
                    return f"{name} = {write(binding)}"
                case {"inputs": inputs, "output": output}:
                    inside = each(it[1] if isinstance(it, list) else it for it in inputs)
                    return f"({', '.join(inside)})" + (f" -> {write(output)}" if output else "")
                case {"sig": signature, "header": header}:
                    return "async " * bool(header["is_async"]) + "fn" + write(signature)
                case {"borrowed_ref": it} | {"raw_pointer": it}:
                    return ("&" if "lifetime" in it else "*") + "mut " * bool(it["is_mutable"]) + write(it["type"])
                case {"tuple": types}:
                    return f"({', '.join(each(types))})"
                case {"slice": it}:
                    return f"[{write(it)}]"
                case {"array": it}:
                    return f"[{write(it['type'])}; {it['len']}]"
                case {"impl_trait": bounds} | {"constraint": bounds}:
                    return "impl " + " + ".join(each(bounds))
                case {"dyn_trait": it}:
                    return "dyn " + " + ".join(each(it["traits"]))
                case {"qualified_path": it}:
                    return f"{write(it['self_type'])}.{it['name']}"
                case None | {"lifetime": _} | {"outlives": _} | {"use": _} | {"modifier": "maybe"}:
                    return ""
                case {"trait": it}:
                    return write(it)
                case dict() if len(node) == 1:
                    return write(*node.values())
            raise ValueError(f"unknown form in rustdoc's JSON: {node}")

        return write(node)

    def bounds(self, item: Item, generics: Json) -> set[str]:
        pairs = [(it["name"], kind) for it in generics["params"] if (kind := it["kind"].get("type")) and not kind["is_synthetic"]]
        pairs += [(self.text(item, rule["type"]), rule) for it in generics["where_predicates"] if (rule := it.get("bound_predicate"))]
        return {f"{name}: {text}" for name, rule in pairs for bound in rule["bounds"] if (text := self.text(item, bound))}

    def of(self, item: Item) -> Shape:
        shape: Shape = {}
        if typed := item.body("type_alias", "constant", "static", "assoc_const"):
            shape["type"] = {self.text(item, typed["type"])}
        elif typed := item.body("struct_field", "function"):
            shape["type"] = {self.text(item, typed)}
        item = item.unaliased()
        shape["offers"] = set(self.impls[item])
        is_exhaustive = "non_exhaustive" not in item.entry["attrs"]
        if item.body("struct", "variant"):
            form, public, has_private = fields(item)
            if is_exhaustive and not has_private:
                shape["fields"] = {f"({form})", *(it.entry["name"] for it in public)}
        if (enum := item.body("enum")) and is_exhaustive:
            shape["variants"] = {it.entry["name"] for it in item.all(enum["variants"])}
        if trait := item.body("trait"):
            shape["requires"] = {it.entry["name"] for it in item.all(trait["items"]) if is_required(it)}
            shape["requires"] |= {self.text(item, bound) for bound in trait["bounds"]} - {""}
            shape["offers"] |= {"dyn"} if trait["is_dyn_compatible"] else set()
        if (function := item.body("function")) and function["header"]["is_const"]:
            shape["offers"].add("const")
        generic = item.body("function", "struct", "enum", "trait")
        if generic and (generic["generics"]["params"] or generic["generics"]["where_predicates"]):
            shape["bounds"] = self.bounds(item, generic["generics"])
        if item == self.workspace.roots[item.crate]:
            package = self.workspace.packages[item.crate]
            shape["folder"] = {str(Path(package["manifest_path"]).parent.relative_to(self.workspace.folder))}
            shape["offers"] = set(package["features"])
        return shape

    def record(self) -> Iterator[str]:
        """Lines of the form `path aspect value | value`. A type and its members appear under one path only."""
        repeated = set()
        for path, item in self.workspace.paths():
            if path.rpartition("::")[0] in repeated:
                repeated.add(path)
            elif item.unaliased().body("struct", "enum", "trait") and self.names.get(item.unaliased(), path) != path:
                repeated.add(path)
                yield f"{path} is {self.names[item.unaliased()]}"
            elif not (item.body("module") and "::" in path):
                for aspect, values in self.of(item).items():
                    if values or aspect != "offers":
                        yield f"{path} {aspect} {' | '.join(sorted(values))}".rstrip()

    def compare(self, line: str) -> Iterator[tuple[str, str]]:
        """Yields `path#aspect` and the break, if a recorded line no longer holds. A missing path yields nothing."""
        path, aspect, values = f"{line} ".split(" ", 2)
        old = set(self.renamed(values.strip()).split(" | ")) - {""}
        if aspect == "is":
            found = [breaks(aspect, {old.pop().split("<")[0]}, {self.renamed(path).split("<")[0]})] if self.type_at(path) else []
        else:
            shapes: list[Shape] = [{"bounds": set(), **self.of(it)} for it in self.workspace.resolve(path) if it]
            found = [breaks(aspect, old, shape.get(aspect)) for shape in shapes]
        if found and all(found):
            yield f"{path}#{aspect}", found[0]


def is_required(item: Item) -> bool:
    match item.entry["inner"]:
        case {"function": {"has_body": False}} | {"assoc_type": {"type": None}} | {"assoc_const": {"value": None}}:
            return True
    return False
