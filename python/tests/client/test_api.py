"""The form of the public API: signatures, docstrings and imports."""

from __future__ import annotations

import ast
import graphlib
import inspect
import json
import os
import re
import subprocess
import sys
import typing
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import starling
from starling.client import offers, signatures

PACKAGE = Path(starling.__file__).parent
PUBLIC = {
    name: thing
    for name, thing in vars(starling).items()
    if not name.startswith("_") and getattr(thing, "__module__", "").startswith("starling")
}
INTERNAL = {"of", "begin", "end", "conclude"}  # only the package calls these methods

# Each method that once passed any keyword to the node, its route, and the fields that it sets from
# its other parameters.
ROUTES = [
    ("get", "get /v1/state/{key}", ""),
    # Only the policy takes `force`, and apply_policy and merge_policy have it.
    ("set", "put /v1/state/{key}", "force"),
    ("update", "put /v1/state/{key}", "value force"),
    ("patch", "patch /v1/state/{key}", "value if force"),
    ("delete", "delete /v1/state/{key}", ""),
    # The steps of these four have no conditions, so the node would refuse `local`.
    ("write", "post /v1/state", "local"),
    *[(name, "post /v1/state", "steps local") for name in ("add", "insert", "remove")],
    ("push_contract", "post /v1/contracts/{contract}", ""),
    ("publish", "post /v1/events", "within_ms"),
    ("send", "post /v1/mail", ""),
    ("register_cas", "post /v1/registers/{register}", "expected operation"),
    ("propose", "post /v1/decisions/{decision}", ""),
    ("lease", "get /v1/holds/{lease}", "wait_ms session fence timeout_ms"),
    ("offer", "post /v1/tasks", "source key payload deadline_ms"),
]


def methods_of(kind: type) -> dict[str, Any]:
    members = inspect.getmembers(kind, lambda x: inspect.isfunction(x) or isinstance(x, property))
    return {name: each for name, each in members if name[0] != "_" and name not in INTERNAL}


def public_callables() -> Iterator[tuple[str, Any]]:
    for name, thing in PUBLIC.items():
        yield name, thing
        if inspect.isclass(thing):
            yield from ((f"{name}.{each}", method) for each, method in methods_of(thing).items())


def as_blocking(function: Any) -> str:
    text = str(inspect.signature(function))
    text = re.sub(r"AsyncGenerator\[(.*), None\]", r"Iterator[\1]", text)
    return re.sub(r"Sync(?=Act|Block|Claim|Hold|Lease|Message)", "", text)


def overloads_of(kind: type, name: str) -> list[Any]:
    """The blocking methods have the names of their originals, so these are looked up by class."""

    def probe() -> None: ...

    owner = next(each for each in kind.__mro__ if name in vars(each))
    probe.__module__, probe.__qualname__ = owner.__module__, f"{owner.__name__}.{name}"
    return list(typing.get_overloads(probe))


def test_blocking_client_has_the_signatures_and_overloads_of_the_async_client() -> None:
    def described(kind: type) -> dict[str, list[str]]:
        return {
            name: [as_blocking(each) for each in (method, *overloads_of(kind, name))]
            for name, method in methods_of(kind).items()
            if name != "agent"
        }

    assert described(starling.SyncMesh) == described(starling.Mesh)
    assert len(overloads_of(starling.SyncMesh, "offer")) > 1


def test_blocking_task_has_the_signatures_and_attributes_of_the_task() -> None:
    for name, member in methods_of(starling.Task).items():
        if isinstance(member, property):
            assert name in starling.BlockingTask.__annotations__
        else:
            assert as_blocking(getattr(starling.BlockingTask, name)) == as_blocking(member)


@pytest.mark.parametrize(
    ("name", "options", "others"),
    [
        ("offer", offers.OfferOptions, {"returns", "wait"}),
        ("skill", signatures.SkillOptions, set()),
        ("on", signatures.EventOptions, {"batch"}),
        ("on_mail", signatures.MailOptions, set()),
    ],
)
def test_options_of_overloads_are_the_keywords(name: str, options: type, others: set[str]) -> None:
    method = getattr(starling.Mesh, name)
    parameters = inspect.signature(method).parameters.values()
    keywords = {each.name for each in parameters if each.kind is each.KEYWORD_ONLY} - others
    hints = typing.get_type_hints(method)
    assert typing.get_type_hints(options) == {each: hints[each] for each in keywords}


def test_every_field_of_a_route_is_a_keyword_of_its_method() -> None:
    program = os.environ["STARLING_PROGRAM"]
    paths = json.loads(subprocess.check_output([program, "openapi"]))["paths"]
    for name, route, derived in ROUTES:
        method, path = route.split()
        operation = paths[path][method]
        fields = {each["name"] for each in operation.get("parameters", ()) if each["in"] == "query"}
        if "requestBody" in operation:
            fields |= {
                *operation["requestBody"]["content"]["application/json"]["schema"]["properties"]
            }
        keywords = inspect.signature(getattr(starling.Mesh, name)).parameters
        assert fields, route
        named = {*keywords, *(f"{each}_ms" for each in keywords), *derived.split()}
        assert fields - named == set(), name


def test_no_method_of_the_client_takes_any_keyword() -> None:
    signatures = {name: inspect.signature(f) for name, f in methods_of(starling.Mesh).items()}
    assert not [name for name, each in signatures.items() if re.search(r"\*\*\w+: 'Any", str(each))]


def test_public_names_have_docstrings() -> None:
    def has_docstring(thing: Any) -> bool:
        made_up = f"{getattr(thing, '__name__', '')}("  # by @dataclass
        return bool(thing.__doc__) and not thing.__doc__.startswith(made_up)

    assert not [name for name, thing in public_callables() if not has_docstring(thing)]


def test_docstrings_of_the_client_describe_each_argument() -> None:
    functions = {name: each for name, each in PUBLIC.items() if inspect.isfunction(each)}
    for name, function in (methods_of(starling.Mesh) | functions).items():
        section = inspect.getdoc(function).partition("Args:\n")[2].partition("\n\n")[0]
        described = ", ".join(re.findall(r"^    (\w[\w, ]*):", section, re.M))
        parameters = inspect.signature(function).parameters.values()
        names = {each.name for each in parameters if each.kind is not each.VAR_KEYWORD} - {"self"}
        assert set(filter(None, described.split(", "))) == names, name


def imports_of(file: Path) -> Iterator[Path]:
    """The package's modules that a file imports anywhere, also under TYPE_CHECKING."""
    for node in ast.walk(ast.parse(file.read_text())):
        if isinstance(node, ast.ImportFrom) and node.level:
            base = file.parents[node.level - 1].joinpath(*(node.module or "").split("."))
            for alias in node.names:
                choices = base / f"{alias.name}.py", base.with_suffix(".py"), base / "__init__.py"
                yield next(each for each in choices if each.exists())


def test_modules_have_no_import_cycle() -> None:
    graph = {file: set(imports_of(file)) for file in PACKAGE.rglob("*.py")}
    assert PACKAGE / "mesh.py" in graph[PACKAGE / "blocking.py"]
    graphlib.TopologicalSorter(graph).prepare()  # CycleError names the modules


def test_typed_values_work_without_pydantic() -> None:
    program = """
import dataclasses, sys
sys.modules["pydantic"] = None  # importing it fails
import starling
from starling.codec.stored import as_stored
Point = dataclasses.make_dataclass("Point", [("x", int)])
assert starling.decode(as_stored(Point(1)), Point) == Point(1)
"""
    subprocess.run([sys.executable, "-c", program], check=True)
