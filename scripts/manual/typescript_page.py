"""The reference of the TypeScript package, from the declarations and comments of its source.

It reads the source as text, because the compiler is slow and need not be installed. That relies on
the layout of the package: a declaration begins its line, and members are indented by two spaces.
"""

import re
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from . import typescript_methods
from .markdown import WIDTH, anchor, code, escape, page, wrap
from .sources import ROOT, Program, SourceError

SOURCE = ROOT / "typescript/src"
ENTRY_POINTS = {"starling-mesh": "", "starling-mesh/testing": "testing", "starling-mesh/ai": "ai"}
INTRODUCTION = """
This page lists what the package `starling-mesh` exports. The [guide](../guides/typescript.md) shows
how to use it. The types in `api` are the [responses of the HTTP API](http-responses.md), and keep
its names. Each [error](errors.md) has a class below `StarlingError`, such as `KeyMissing`.
"""
COMMENT = r"(?:^ */\*\*(?P<comment>(?:(?!\*/).)*)\*/\n)?"
DECLARATION = re.compile(
    COMMENT + r"^(?P<code>(?:export )?(?:abstract |async )?"
    r"(?P<kind>class|interface|type|function|const)\*? (?P<name>\w+))",
    re.M | re.S,
)
NOISE = r"^async \*?|\b(?:private|protected) (?:readonly )?|override "
MEMBER = re.compile(
    COMMENT + r"^  (?P<code>(?!private |protected |[a-z *]*#)"
    r"(?:(?:async|static|readonly|override|get|set) )*\*?(?P<name>\w+))",
    re.M | re.S,
)


class Declaration(NamedTuple):
    kind: str
    name: str
    comment: str
    code: str  # without the body of a class or a function
    body: str = ""  # of a class


def extent(text: str, has_body: bool) -> str:
    """The declaration with which the text begins, up to its body or its semicolon."""
    depth = 0
    for found in re.finditer(r'/\*.*?\*/|//[^\n]*|"[^"\n]*"|=>|\{\}?\n|[<({\[\]})>;]', text, re.S):
        token = found[0]
        if depth == 0 and (token == ";" or (has_body and token.endswith("\n") and token[0] == "{")):
            return text[: found.start()].rstrip()
        depth += (token in ("<", "(", "{", "[", "{\n")) - (token in (">", ")", "}", "]"))
    raise SourceError(f"this TypeScript declaration has no end: {text[:60]}")


def declarations_in(text: str) -> Iterator[Declaration]:
    for found in DECLARATION.finditer(text):
        kind, rest, body = found["kind"], text[found.start("code") :].removeprefix("export "), ""
        if kind == "const" and not found["code"].startswith("export"):
            continue
        head = extent(rest, kind in ("class", "function", "interface"))
        if kind in ("class", "interface") and not rest.startswith(f"{head} {{}}"):
            body = rest[len(head) : rest.index("\n}\n") + 2]
        shown = head + body * (kind == "interface")
        yield Declaration(kind, found["name"], found["comment"] or "", shown, body)


def members_in(body: str) -> dict[str, list[Declaration]]:
    """By name, the public signatures. The implementation of overloads is not public."""
    members: dict[str, list[Declaration]] = {}
    for found in MEMBER.finditer(body):
        rest, comment = body[found.start("code") :], found["comment"] or ""
        head = extent(rest, True)
        forms = members.setdefault(found["name"], [])
        if "@internal" not in comment and (not forms or rest[len(head)] == ";"):
            shown = textwrap.dedent("  " + re.sub(NOISE, "", head))
            forms.append(Declaration("member", found["name"], comment, shown))
    return {name: forms for name, forms in members.items() if forms}


class Package:
    def __init__(self, generated: dict[Path, str] | None = None) -> None:
        """`generated` has the new texts of files that may be stale."""
        paths = sorted(set(SOURCE.rglob("*.ts")) - {SOURCE / "generated/routes.ts"})
        self._texts = {path: path.read_text(encoding="utf-8") for path in paths} | (generated or {})

    def _find(self, path: Path, name: str) -> tuple[Path, Declaration]:
        """The declaration that a name has in a file, which may import it."""
        text = self._texts[path]
        for each in declarations_in(text):
            if each.name == name:
                return path, each
        imported = rf'port (?:type )?\{{[^}}]*\b{name}\b[^}}]*\}} from "(.*)\.js"'
        if found := re.search(imported, text):
            return self._find((path.parent / f"{found[1]}.ts").resolve(), name)
        raise SourceError(f"{path.relative_to(ROOT)} has no declaration of {name}")

    def exports(self, folder: str) -> list[tuple[Path, Declaration]]:
        path = SOURCE / folder / "index.ts"
        lists = " ".join(re.findall(r"^export (?:type )?\{([^}]*)\}", self._texts[path], re.M))
        own = re.findall(r"^export (?:async )?\w+ (\w+)", self._texts[path], re.M)
        names = {*re.findall(r"\w+", lists), *own} - {"type"}
        return [self._find(path, name) for name in sorted(names, key=lambda n: (n.lower(), n))]

    def members(self, path: Path, declared: Declaration) -> dict[str, list[Declaration]]:
        """Those of a class and of its bases in the package."""
        own = members_in(declared.body)
        base = re.search(r"extends (\w+)$", declared.code)
        if not base or base[1] == "Error":
            return own
        return self.members(*self._find(path, base[1])) | own


def public_names() -> set[str]:
    """Such as `connect` and `Mesh.get`."""
    package, names = Package(), set()
    for path, each in package.exports(""):
        members = package.members(path, each) if each.kind == "class" else {}
        names |= {each.name, *(f"{each.name}.{member}" for member in members)}
    return names


def documentation(comment: str) -> Iterator[str]:
    text = re.sub(r"^ *\* ?", "", comment, flags=re.M).replace("*\\/", "*/").strip()
    prose, *tags = re.split(r"(?:^|\n)@", text)
    yield from (wrap(escape(each)) for each in prose.split("\n\n"))
    items = []
    for tag, rest in (each.split(maxsplit=1) for each in tags if not each.startswith("example")):
        first, _, others = rest.partition(" ")
        line = f"`{first}`: {others}" if tag == "param" else f"{tag.capitalize()}: {rest}"
        item = "- " + escape(" ".join(line.split()))
        items.append(textwrap.fill(item, WIDTH, subsequent_indent="  ", break_on_hyphens=False))
    yield "\n".join(items)
    examples = [each.removeprefix("example").strip() for each in tags if each.startswith("example")]
    yield from (code("ts", each) for each in examples)


def entry(heading: str, forms: list[Declaration]) -> Iterator[str]:
    yield heading
    # The base of a class is of no use to callers, because its members are listed too.
    yield code("ts", "\n".join(re.sub(r" extends (?!Error)\w+$", "", x.code) for x in forms))
    yield from documentation(forms[0].comment)


def sections(package: Package, module: str, folder: str) -> Iterator[str]:
    exports = package.exports(folder)
    yield f"## {module}"
    yield wrap(", ".join(f"[`{each.name}`](#{anchor(each.name)})" for _, each in exports))
    for path, each in sorted(exports, key=lambda x: x[1].kind in ("interface", "type")):
        yield from entry(f"### {each.name}", [each])
        if each.kind == "class":
            for name, forms in sorted(package.members(path, each).items()):
                yield from entry(f"#### {each.name}.{name}", forms)


def render(program: Program) -> str:
    package = Package({SOURCE / "generated/operations.ts": typescript_methods.render(program)})
    blocks = [x for module, at in ENTRY_POINTS.items() for x in sections(package, module, at)]
    return page("TypeScript reference", "the package's source", [wrap(INTRODUCTION), *blocks])
