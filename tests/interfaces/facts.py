"""Each interface as a table of facts: a place, such as one option of a command, and what is there.

Help sentences are left out, because they may change, and the reference pages have them.
"""

import dataclasses
import importlib
import inspect
import json
import re
import typing
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from manual.sources import ROOT, TIMEOUT, Program, python_package

Fact = tuple[str, str]

HELP_TEXTS = {"description", "summary", "help"}
SPECIAL_METHODS = {"__init__", "__call__", "__enter__", "__aenter__", "__iter__", "__aiter__"}
TYPESCRIPT_TYPE = re.compile(
    r"^export (?:abstract )?(?P<kind>class|interface) (?P<name>\w+)(?P<head>[^{]*)"
    r"\{(?:\}|\n(?P<body>.*?)^\})",
    re.M | re.S,
)


def without_help(value: Any) -> Any:
    """A field that is itself called `description` has a schema as its value, and so remains."""
    if isinstance(value, list):
        return [without_help(each) for each in value]
    if not isinstance(value, dict):
        return value
    return {
        name: without_help(each)
        for name, each in value.items()
        if not (name in HELP_TEXTS and isinstance(each, str))
    }


def fact(place: str, value: Any) -> Fact:
    return place, json.dumps(without_help(value), sort_keys=True, separators=(",", ":"))


def schema_facts(place: str, schema: dict[str, Any]) -> Iterator[Fact]:
    """One fact for the object, and one for each member."""
    rest = {name: each for name, each in schema.items() if name not in ("properties", "required")}
    yield fact(place, rest)
    for name, member in schema.get("properties", {}).items():
        yield fact(f"{place} {name}", member | {"needed": name in schema.get("required", ())})


def operation_facts(route: str, operation: dict[str, Any]) -> Iterator[Fact]:
    for parameter in operation.pop("parameters", ()):
        yield fact(f"{route} {parameter.pop('in')} {parameter.pop('name')}", parameter)
    for media_type, body in operation.get("requestBody", {}).pop("content", {}).items():
        yield from schema_facts(f"{route} {media_type}", body["schema"])
    yield fact(f"{route} responses", operation.pop("responses"))
    yield fact(route, operation)


def http(program: Program) -> Iterator[Fact]:
    document = program.json("openapi")
    for path, methods in document.pop("paths").items():
        for method, operation in methods.items():
            yield from operation_facts(f"{method.upper()} {path}", operation)
    for name, schema in document["components"].pop("schemas").items():
        yield from schema_facts(name, schema)
    del document["info"]["version"]
    document["tags"].sort(key=lambda tag: tag["name"])
    yield from (fact(f"openapi {name}", part) for name, part in document.items())


def commands(program: Program) -> Iterator[Fact]:
    listing = program.json("help", "--json")
    for command in [{"name": "starling", "options": listing["options"]}, *listing["items"]]:
        name = command.pop("name")
        command.pop("examples", None)
        yield from (fact(f"{name} --{each.pop('name')}", each) for each in command.pop("options"))
        yield fact(name, command)


def tools(program: Program) -> Iterator[Fact]:
    with (
        program.node() as node,
        python_package().connect_sync(node=node, timeout=TIMEOUT) as mesh,
    ):
        listing = mesh._loop.run(mesh._mesh._node.call("GET", "/v1/tools?groups=all"))
    for tool in listing["items"]:
        name = tool.pop("name")
        yield from schema_facts(f"{name} input", tool.pop("input_schema"))
        yield from schema_facts(f"{name} output", tool.pop("output_schema"))
        yield fact(name, tool)


def python_signature(function: Any) -> str:
    forms = [*typing.get_overloads(function), function]
    text = " or ".join(str(inspect.signature(each)) for each in forms)
    # The address of a default value differs between runs.
    return "async " * inspect.iscoroutinefunction(function) + re.sub(r" at 0x\w+", "", text)


def python_class_facts(place: str, cls: type) -> Iterator[Fact]:
    bases = [each.__name__ for each in cls.__bases__] if issubclass(cls, BaseException) else []
    yield place, " ".join([f"class of {cls.__module__}", *bases])
    is_record = dataclasses.is_dataclass(cls)
    if dataclasses.is_dataclass(cls):
        fields = (f"{each.name}: {each.type}" for each in dataclasses.fields(cls))
        yield f"{place} fields", ", ".join(fields)
    for owner in cls.__mro__:
        is_inherited_error = owner.__name__ == "Error" and owner is not cls
        if not owner.__module__.startswith("starling") or is_inherited_error:
            continue
        for name, member in vars(owner).items():
            is_public = not name.startswith("_") or (name in SPECIAL_METHODS and not is_record)
            if not is_public or inspect.getattr_static(cls, name) is not member:
                continue
            function = member.fget if isinstance(member, property) else getattr(cls, name)
            if inspect.isroutine(function):
                kind = "property " * isinstance(member, property)
                yield f"{place}.{name}", kind + python_signature(function)


def python(_: Program) -> Iterator[Fact]:
    for module in python_package(), importlib.import_module("starling.testing"):
        for name, thing in vars(module).items():
            if name.startswith("_") or not getattr(thing, "__module__", "").startswith("starling"):
                continue
            if inspect.isclass(thing):
                yield from python_class_facts(f"{module.__name__}.{name}", thing)
            elif inspect.isfunction(thing):
                yield f"{module.__name__}.{name}", python_signature(thing)


def typescript_members(body: str) -> dict[str, str]:
    """The public members of a class or an interface, without their bodies, by name."""
    members: dict[str, list[str]] = {}
    modifiers = "(?:(?:async|static|readonly|override|get|set) )*"
    start = rf"^  (?!private |protected |[a-z *]*#){modifiers}\*?(\w+)"
    for found in re.finditer(start, body, re.M):
        text = ""
        for line in body[found.start() :].splitlines():
            text += " " + line.strip()
            if text.count("(") == text.count(")") and text.endswith(("{", "{}", ";")):
                break
        members.setdefault(found[1], []).append(text.strip().removesuffix("{}").rstrip(" {;"))
    return {name: " or ".join(forms) for name, forms in members.items()}


def typescript_facts(folder: Path) -> Iterator[Fact]:
    """It reads the source, because the compiler is slow and need not be installed."""
    sources = {
        path: re.sub(r"/\*.*?\*/|(?:^| )// [^\n]*", "", path.read_text(), flags=re.S | re.M)
        for path in sorted(folder.rglob("*.ts"))
        if path != folder / "generated/routes.ts"
    }
    types = {
        found["name"]: found
        for text in sources.values()
        for found in TYPESCRIPT_TYPE.finditer(text)
    }
    entries = "".join(text for path, text in sources.items() if path.name == "index.ts")
    lists = " ".join(re.findall(r"^export (?:type )?\{(.*?)\}", entries, re.M | re.S))
    for name in set(re.findall(r"\w+", lists)) - {"type"}:
        members: dict[str, str] = {}
        found = types.get(name)
        is_interface = found and found["kind"] == "interface"
        yield (
            name,
            " ".join(["exported", *(found["head"].split() if found and is_interface else [])]),
        )
        while found:
            members = typescript_members(found["body"] or "") | members
            base = re.search(r"extends (\w+)", found["head"])
            found = types.get(base[1]) if base and not is_interface else None
        yield from ((f"{name}.{member}", text) for member, text in members.items())


def typescript(_: Program) -> Iterator[Fact]:
    return typescript_facts(ROOT / "typescript/src")
